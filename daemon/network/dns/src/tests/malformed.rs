//! Malformed messages of others.

use hickory_proto::op::OpCode;
use proptest::prelude::*;

use super::*;

fn any_answer(bytes: &[u8]) -> Option<Vec<u8>> {
    let (network_map, dns) = (network_map(), dns());
    let zone = zone_of(&network_map, &dns);
    match parse(bytes) {
        Parsed::Invalid => None,
        Parsed::Rejected(answer) => Some(answer),
        Parsed::Question(asked) => asked.answer(&zone, usize::MAX, asked.limit()),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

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
