//! The text of `bramble https`.

use model::Timestamp;
use model::https::{AUTHORITY_PATH, CertificateStatus, HttpsStatus, Source};

pub(super) fn status(status: &HttpsStatus) -> String {
    let mut lines = table(status);
    lines.push(String::new());
    if let Some(authority) = &status.authority {
        lines.extend([
            format!(
                "Local authority: {}, valid until {}",
                authority.name,
                day(authority.not_after)
            ),
            format!("  Install: http://CLUSTER.local:2378{AUTHORITY_PATH}, or bramble https authority"),
            format!("  SHA-256: {}", authority.fingerprint),
        ]);
    }
    match &status.acme {
        None => lines.push("ACME: off; turn it on with bramble https acme".to_owned()),
        Some(acme) => {
            lines.push(format!("ACME: {}", acme.directory));
            lines.extend(acme.email.iter().map(|email| format!("  Contact: {email}")));
            lines.extend(
                acme.dns
                    .iter()
                    .map(|dns| format!("  DNS-01: {} by {}", dns.domain, dns.provider)),
            );
            lines.extend(
                status
                    .account_error
                    .iter()
                    .map(|error| format!("  No account: {error}")),
            );
        }
    }
    lines.extend(status.paused.iter().map(|reason| format!("Paused: {reason}")));
    lines.extend(status.certificates().filter_map(failure));
    lines.join("\n") + "\n"
}

/// The reason why the last order failed, and the time of the next.
pub(super) fn failure(certificate: &CertificateStatus) -> Option<String> {
    let error = certificate.error.as_ref()?;
    let next = certificate
        .retry_at
        .map(|at| at.strftime(" (next attempt: %Y-%m-%d %H:%M UTC)").to_string());
    Some(format!(
        "{}: {error}{}",
        certificate.name,
        next.unwrap_or_default()
    ))
}

fn day(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d").to_string()
}

fn table(status: &HttpsStatus) -> Vec<String> {
    let routes = status
        .routes
        .iter()
        .map(|route| row(&route.name, &route.service, &route.certificate));
    let wildcard = status.wildcard.iter().map(|one| row(&one.name, "", one));
    let head = ["NAME", "SERVICE", "SOURCE", "STATE", "EXPIRES", "ISSUER"].map(str::to_owned);
    let rows: Vec<[String; 6]> = std::iter::once(head).chain(routes).chain(wildcard).collect();
    if rows.len() == 1 {
        return vec!["No routes. Give a service a name with --label bramble.route=NAME.".to_owned()];
    }
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
    let widths: [usize; 6] = std::array::from_fn(|column| width(column).unwrap_or_default());
    let line = |row: &[String; 6]| {
        let cells: Vec<String> = row
            .iter()
            .zip(widths)
            .map(|(cell, width)| format!("{cell:width$}"))
            .collect();
        cells.join("   ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

fn row(name: &str, service: &str, certificate: &CertificateStatus) -> [String; 6] {
    let source = match certificate.source {
        Some(Source::Local) => "local",
        Some(Source::Http01) => "http-01",
        Some(Source::Dns01) => "dns-01",
        None => "none",
    };
    let state = match certificate.not_after {
        _ if certificate.error.is_some() => "failed",
        _ if certificate.is_pending => "pending",
        None => "needs ACME",
        Some(end) if end <= Timestamp::now() => "expired",
        Some(_) if certificate.is_expiring => "expiring",
        Some(_) => "valid",
    };
    let expires = certificate.not_after.map(day).unwrap_or_default();
    let issuer = certificate.issuer.as_deref().unwrap_or_default();
    [name, service, source, state, &expires, issuer].map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn routes_are_listed_with_their_certificates_and_failures() {
        let status = json!({
            "Routes": [
                { "Name": "a.example.org", "Service": "shop", "Certificate":
                    { "Name": "a.example.org", "Source": "http-01", "Error": "refused", "RetryAt": "2030-01-02T03:04:05Z" } },
                { "Name": "tv.local", "Service": "tv", "Certificate":
                    { "Name": "tv.local", "Source": "local", "Issuer": "Bramble", "NotAfter": "2999-01-01T00:00:00Z" } },
            ],
            "Acme": { "Directory": "https://ca.example.org/dir" },
        });
        let expected = "\
NAME            SERVICE   SOURCE    STATE    EXPIRES      ISSUER
a.example.org   shop      http-01   failed
tv.local        tv        local     valid    2999-01-01   Bramble

ACME: https://ca.example.org/dir
a.example.org: refused (next attempt: 2030-01-02 03:04 UTC)
";
        assert_eq!(super::status(&serde_json::from_value(status).unwrap()), expected);
    }
}
