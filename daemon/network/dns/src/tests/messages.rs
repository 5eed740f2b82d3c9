//! Questions, answers, and messages that are neither.

use hickory_proto::rr::DNSClass;

use super::*;
use crate::message::{LARGE, Verdict, with_id};

#[test]
fn no_name_of_ours_holds_a_dot_in_a_label_or_what_is_no_text() {
    let (network_map, dns) = (network_map(), dns());
    let zone = zone_of(&network_map, &dns);
    for labels in [
        &[&b"tasks.web"[..]][..],
        &[b"w\xc3b"],
        &[b"web\0"],
        &[b"", b"web"],
    ] {
        let Ok(name) = Name::from_labels(labels.iter().copied()) else {
            continue;
        };
        let mut message = Message::query();
        message.add_query(Query::query(name, RecordType::A));
        let asked = asked(&message.to_vec().unwrap());
        assert!(asked.answer(&zone, 0, 512).is_none(), "{labels:?}");
    }
}

#[test]
fn answers_without_room_are_truncated() {
    let (network_map, dns) = (crowded(network_map()), dns());
    let zone = zone_of(&network_map, &dns);
    for (payload, few, many) in [
        (None, 25, 32),
        (Some(1232), 70, 77),
        (Some(100), 25, 32),
        (Some(65535), 100, 100),
    ] {
        let asked = asked(&question("web.", RecordType::A, payload));
        let bytes = asked.answer(&zone, 3, asked.limit()).unwrap();
        assert!(
            bytes.len() <= usize::from(payload.unwrap_or(512).clamp(512, LARGE)),
            "{payload:?}"
        );
        let message = Message::from_vec(&bytes).unwrap();
        assert!(
            (few..=many).contains(&message.answers.len()),
            "{payload:?}: {}",
            message.answers.len()
        );
        assert_eq!(message.metadata.truncation, message.answers.len() < 250);
        assert_eq!(message.edns.is_some(), payload.is_some());
    }
    let asked = asked(&question("web.", RecordType::A, None));
    let message = Message::from_vec(&asked.answer(&zone, 0, u16::MAX).unwrap()).unwrap();
    assert_eq!((message.answers.len(), message.metadata.truncation), (250, false));
}

#[test]
fn messages_that_are_no_questions_are_refused_or_ignored() {
    let code = |bytes: &[u8]| match parse(bytes) {
        Parsed::Rejected(answer) => Some(Message::from_vec(&answer).unwrap().metadata.response_code),
        Parsed::Invalid => None,
        Parsed::Question(_) => panic!("taken for a question"),
    };
    let good = question("web.", RecordType::A, None);
    let mut changed = good.clone();
    changed[2] |= 0x80;
    assert_eq!(code(&changed), None, "an answer");
    assert_eq!(code(&good[..good.len() - 1]), None, "cut off");
    assert_eq!(code(&good[..11]), None);
    assert_eq!(code(b""), None);
    let mut changed = good.clone();
    changed[2] |= 4 << 3;
    assert_eq!(code(&changed), Some(ResponseCode::NotImp), "NOTIFY");
    for count in [0, 2, 255] {
        let mut changed = good.clone();
        changed[5] = count;
        assert_eq!(code(&changed), Some(ResponseCode::FormErr), "{count} questions");
    }
    assert_eq!(
        code(&question("web.", RecordType::AXFR, None)),
        Some(ResponseCode::Refused)
    );
    let mut chaos = Message::query();
    let mut query = Query::query(Name::from_ascii("version.bind.").unwrap(), RecordType::TXT);
    query.set_query_class(DNSClass::CH);
    chaos.add_query(query);
    assert_eq!(code(&chaos.to_vec().unwrap()), Some(ResponseCode::Refused));
    let mut future = Message::from_vec(&good).unwrap();
    let mut edns = Edns::new();
    edns.set_version(1);
    future.set_edns(edns);
    let Parsed::Rejected(answer) = parse(&future.to_vec().unwrap()) else {
        panic!("EDNS of a version to come");
    };
    let answer = Message::from_vec(&answer).unwrap();
    let code = (
        answer.edns.unwrap().rcode_high(),
        answer.metadata.response_code.low(),
    );
    assert_eq!(code, (1, 0), "BADVERS is 16, in two halves");
}

#[test]
fn only_the_answer_to_the_very_question_counts() {
    let bytes = question("Example.com.", RecordType::A, None);
    let asked = asked(&bytes);
    let answer = |change: &dyn Fn(&mut Message)| {
        let mut message = Message::from_vec(&with_id(&bytes, 4711)).unwrap();
        message.metadata.message_type = MessageType::Response;
        change(&mut message);
        asked.verdict_on(4711, &message.to_vec().unwrap())
    };
    assert_eq!(answer(&|_| {}), Some(Verdict::Final));
    assert_eq!(
        answer(&|m| m.metadata.response_code = ResponseCode::NXDomain),
        Some(Verdict::Final)
    );
    assert_eq!(
        answer(&|m| m.metadata.response_code = ResponseCode::ServFail),
        Some(Verdict::Failed)
    );
    assert_eq!(answer(&|m| m.metadata.id = 4712), None);
    assert_eq!(answer(&|m| m.metadata.message_type = MessageType::Query), None);
    assert_eq!(
        answer(&|m| m.queries = vec![Query::query(
            Name::from_ascii("evil.com.").unwrap(),
            RecordType::A
        )]),
        None
    );
    assert_eq!(answer(&|m| m.queries.clear()), None);
    let refusal = |m: &mut Message| {
        m.queries.clear();
        m.metadata.response_code = ResponseCode::FormErr;
    };
    assert_eq!(answer(&refusal), Some(Verdict::Failed));
    assert_eq!(asked.verdict_on(4711, b"too short"), None);
}
