//! Malformed messages of others.

use hickory_proto::op::OpCode;
use proptest::prelude::*;

use super::*;
use crate::message::LARGE;

fn any_answer(bytes: &[u8]) -> Option<Vec<u8>> {
    let (network_map, dns) = (network_map(), dns());
    let zone = zone_of(&network_map, &dns);
    match parse(bytes) {
        Parsed::Invalid => None,
        Parsed::Rejected(answer) => Some(answer),
        Parsed::Question(asked) => {
            asked.verdict_on(asked.number(), bytes);
            let limit = asked.limit();
            let answer = asked.answer(&zone, usize::MAX, limit);
            Some(answer.unwrap_or_else(|| {
                assert!(!asked.truncated().is_empty());
                asked.server_failure()
            }))
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn any_message_gets_a_well_formed_answer_or_none(bytes in prop::collection::vec(any::<u8>(), 0..600)) {
        if let Some(answer) = any_answer(&bytes) {
            let message = Message::from_vec(&answer).unwrap();
            prop_assert_eq!(message.metadata.message_type, MessageType::Response);
            prop_assert_eq!(&answer[..2], &bytes[..2]);
        }
    }

    #[test]
    fn malformed_questions_do_no_harm(
        name in prop::sample::select(vec!["web.", "tasks.db.", "example.com.", "11.1.0.10.in-addr.arpa."]),
        kind in any::<u16>(),
        payload in prop::option::of(any::<u16>()),
        replacements in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
        cut in prop::option::of(any::<prop::sample::Index>()),
    ) {
        let mut bytes = question(name, RecordType::from(kind), payload);
        for (at, byte) in replacements {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        if let Some(cut) = cut {
            bytes.truncate(cut.index(bytes.len()));
        }
        if let Some(answer) = any_answer(&bytes) {
            prop_assert!(answer.len() <= usize::from(LARGE));
            prop_assert!(Message::from_vec(&answer).is_ok());
        }
    }

    #[test]
    fn a_name_never_leads_into_a_network_that_the_task_is_not_in(name in "(tasks\\.)?[a-z]{1,6}(\\.[a-z]{1,9}){0,2}") {
        if let Some(answer) = any_answer(&question(&format!("{name}."), RecordType::A, None)) {
            for address in addresses(&Message::from_vec(&answer).unwrap()) {
                prop_assert!(!address.starts_with("10.0.3.") && !address.starts_with("10.0.0."));
            }
        }
    }
}

#[test]
fn an_unknown_kind_of_message_is_refused() {
    let mut message = Message::query();
    message.metadata.op_code = OpCode::Update;
    let answer = any_answer(&message.to_vec().unwrap()).unwrap();
    assert_eq!(
        Message::from_vec(&answer).unwrap().metadata.response_code,
        ResponseCode::NotImp
    );
}
