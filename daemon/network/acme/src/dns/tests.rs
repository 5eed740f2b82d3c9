//! The providers' requests, against mocks on loopback. `tests/e2e/tests/certificates.rs` has RFC 2136 against a real server.

use super::propagation::{Finding, finding};
use super::*;
use crate::mock::{Server, answer};
use hickory_proto::op::Message;
use hickory_proto::rr::rdata::{NS, TXT};
use hickory_proto::rr::{RData, Record};
use model::Hidden;

fn settings(server: &Server, provider: DnsProvider, domain: &str) -> DnsSettings {
    DnsSettings {
        domain: domain.to_owned(),
        provider,
        server: Some(server.url.clone()),
        secret: Some(Hidden::new("t0ken".to_owned())),
        ..DnsSettings::default()
    }
}

async fn run(server: &Server, provider: DnsProvider, domain: &str, what: Change) -> Result<(), Error> {
    let record = Txt::of_challenge(&format!("*.{domain}"), "proof");
    change(
        &Web::new(None).await?,
        &settings(server, provider, domain),
        what,
        &record,
    )
    .await
}

fn result(json: &str) -> (String, String) {
    answer(
        "200 OK",
        &format!(r#"{{"success":true,"errors":[],"result":{json}}}"#),
    )
}

#[tokio::test]
async fn cloudflare_gets_a_record_in_the_enclosing_zone() {
    let server = Server::start(vec![
        result("[]"),
        result(r#"[{"id":"z1"}]"#),
        result("[]"),
        result("{}"),
    ])
    .await;
    run(&server, DnsProvider::Cloudflare, "home.example.org", Change::Add)
        .await
        .unwrap();
    let expected = [
        "GET /zones?name=home.example.org",
        "GET /zones?name=example.org",
        "GET /zones/z1/dns_records?type=TXT&name=_acme-challenge.home.example.org",
        "POST /zones/z1/dns_records",
    ];
    assert_eq!(server.targets(), expected);
    let created = server.requests().pop().unwrap();
    for part in [
        "Bearer t0ken",
        r#""content":"\"proof\"""#,
        r#""name":"_acme-challenge.home.example.org""#,
    ] {
        assert!(created.contains(part), "{created}");
    }
}

#[tokio::test]
async fn cloudflare_loses_only_the_own_record() {
    let records = r#"[{"id":"r1","content":"\"other\""},{"id":"r2","content":"\"proof\""}]"#;
    let server = Server::start(vec![result(r#"[{"id":"z1"}]"#), result(records), result("{}")]).await;
    run(&server, DnsProvider::Cloudflare, "example.org", Change::Remove)
        .await
        .unwrap();
    assert_eq!(server.targets()[2], "DELETE /zones/z1/dns_records/r2");
}

#[tokio::test]
async fn duck_dns_gets_and_loses_a_record() {
    let server = Server::start(vec![answer("200 OK", "OK"); 2]).await;
    for what in [Change::Add, Change::Remove] {
        run(&server, DnsProvider::DuckDns, "apps.mine.duckdns.org", what)
            .await
            .unwrap();
    }
    let target = "GET /update?domains=mine&token=t0ken&txt=proof";
    assert_eq!(
        server.targets(),
        [target.to_owned(), format!("{target}&clear=true")]
    );
}

#[tokio::test]
async fn refusals_are_explained_without_the_token() {
    use DnsProvider::{Cloudflare, DuckDns};
    let denied = r#"{"success":false,"errors":[{"code":9109,"message":"Invalid access token t0ken"}]}"#;
    for (provider, answers, expected) in [
        (
            Cloudflare,
            vec![answer("403 No", denied)],
            "(status 403): Invalid access token (secret)",
        ),
        (
            Cloudflare,
            vec![answer("502 No", "<html>")],
            "(status 502): no reason given",
        ),
        (Cloudflare, vec![result("[]"); 2], "no zone for mine.duckdns.org"),
        (
            DuckDns,
            vec![answer("200 OK", "KO")],
            "Duck DNS refused: check the token",
        ),
        (
            DuckDns,
            vec![answer("302 Found\r\nLocation: /else", "")],
            "(status 302)",
        ),
        (
            DuckDns,
            vec![answer("nonsense", "")],
            "the request to 127.0.0.1 failed",
        ),
    ] {
        let server = Server::start(answers).await;
        let error = run(&server, provider, "mine.duckdns.org", Change::Add)
            .await
            .unwrap_err();
        assert!(
            error.message.contains(expected) && !error.message.contains("t0ken"),
            "{error}"
        );
    }
}

#[test]
fn only_an_authoritative_server_can_lack_the_record() {
    let name = wire::name("_acme-challenge.example.org").unwrap();
    let record = |data| Record::from_rdata(name.clone(), TTL, data);
    let mut answer = Message::query();
    assert_eq!(finding(&answer, "proof"), Finding::Unknown);
    answer.add_authority(record(RData::NS(NS(wire::name("ns.example.org").unwrap()))));
    assert_eq!(
        finding(&answer, "proof"),
        Finding::Referral(vec!["ns.example.org.".to_owned()])
    );
    answer.metadata.authoritative = true;
    answer.add_answer(record(RData::TXT(TXT::try_from("older".to_owned()).unwrap())));
    assert_eq!(finding(&answer, "proof"), Finding::Absent);
    answer.add_answer(record(RData::TXT(TXT::try_from("proof".to_owned()).unwrap())));
    assert_eq!(finding(&answer, "proof"), Finding::Present);
}

async fn set_home(server: &Server, provider: DnsProvider, domain: &str) -> Result<(), Error> {
    let (web, name) = (Web::new(None).await?, format!("vpn.{domain}"));
    set_address(
        &web,
        &settings(server, provider, domain),
        &name,
        Ipv4Addr::new(203, 0, 113, 7),
    )
    .await
}

#[tokio::test]
async fn cloudflare_gets_the_address_unless_the_name_is_a_proxied_site() {
    for (listed, last, is_set) in [
        ("[]", "POST /zones/z1/dns_records", true),
        (
            r#"[{"id":"r1","proxied":false}]"#,
            "PATCH /zones/z1/dns_records/r1",
            true,
        ),
        (
            r#"[{"id":"r1","proxied":true}]"#,
            "GET /zones/z1/dns_records?type=A&name=vpn.example.org",
            false,
        ),
    ] {
        let server = Server::start(vec![result(r#"[{"id":"z1"}]"#), result(listed), result("{}")]).await;
        let outcome = set_home(&server, DnsProvider::Cloudflare, "example.org").await;
        assert_eq!(
            (outcome.is_ok(), server.targets().pop().unwrap()),
            (is_set, last.to_owned())
        );
        assert_eq!(
            server.requests().concat().contains(r#""content":"203.0.113.7""#),
            is_set
        );
    }
}

#[tokio::test]
async fn duck_dns_gets_the_address_of_its_whole_domain() {
    let server = Server::start(vec![answer("200 OK", "OK")]).await;
    set_home(&server, DnsProvider::DuckDns, "home.duckdns.org")
        .await
        .unwrap();
    assert_eq!(
        server.targets(),
        ["GET /update?domains=home&token=t0ken&ip=203.0.113.7"]
    );
}
