//! Sessions as signed cookies, which every board can check by itself. Pure.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use http::header::{COOKIE, HeaderMap, HeaderValue};
use ring::hmac::{self, HMAC_SHA256, Key};

/// A session's lifetime, in seconds.
const LIFE: i64 = 30 * 24 * 3600;
/// The difference between boards' clocks that sessions outlast, in seconds.
const CLOCK_SKEW: i64 = 24 * 3600;
/// The cookies' names for HTTP and HTTPS. Browsers let no page without TLS replace a secure cookie.
const NAMES: [&str; 2] = ["bramble-session", "__Host-bramble-session"];

/// The route and the scheme that a session is for.
#[derive(Clone, Copy)]
pub struct Scope<'a> {
    pub name: &'a str,
    pub is_tls: bool,
}

/// Signs and verifies sessions.
pub struct Sessions(Key);

impl Sessions {
    /// The key follows from the password's record, which has a random salt. So a new password ends all sessions.
    pub fn of(record: &str) -> Self {
        Self(Key::new(
            HMAC_SHA256,
            format!("bramble route session {record}").as_bytes(),
        ))
    }

    /// The value of `Set-Cookie` for a new session. `now`: seconds since 1970.
    pub fn begin(&self, scope: Scope<'_>, now: i64) -> String {
        let end = now + LIFE;
        let signature = BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&self.0, claim(scope, end).as_bytes()));
        let (name, secure) = (
            NAMES[usize::from(scope.is_tls)],
            if scope.is_tls { "; Secure" } else { "" },
        );
        format!("{name}={end}.{signature}; Max-Age={LIFE}; Path=/; HttpOnly; SameSite=Lax{secure}")
    }

    /// True if a token is that of a current session.
    pub fn accepts(&self, token: &str, scope: Scope<'_>, now: i64) -> bool {
        let verified = || {
            let (end, signature) = token.split_once('.')?;
            // The upper limit keeps a board whose clock is in 1970 from accepting every session that has expired.
            let end = end
                .parse()
                .ok()
                .filter(|end| (now..now + LIFE + CLOCK_SKEW).contains(end))?;
            let signature = BASE64_URL_SAFE_NO_PAD.decode(signature).ok()?;
            hmac::verify(&self.0, claim(scope, end).as_bytes(), &signature).ok()
        };
        verified().is_some()
    }
}

fn claim(scope: Scope<'_>, end: i64) -> String {
    format!("{} {} {end}", scope.name, scope.is_tls)
}

/// Takes the sessions' cookies out of a request, so that the program can't leak them. Returns their tokens.
pub fn take_tokens(headers: &mut HeaderMap) -> Vec<String> {
    let (mut tokens, mut others) = (Vec::new(), Vec::new());
    let lines = headers.get_all(COOKIE).into_iter();
    for cookie in lines
        .flat_map(|line| line.as_bytes().split(|byte| *byte == b';'))
        .map(<[u8]>::trim_ascii)
    {
        let token = |name: &&str| cookie.strip_prefix(name.as_bytes())?.strip_prefix(b"=");
        match NAMES.iter().find_map(token) {
            // A browser has one for each scheme. Each further token would cost a signature.
            Some(_) if tokens.len() >= 2 * NAMES.len() => {}
            Some(token) => tokens.push(String::from_utf8_lossy(token).into_owned()),
            None => others.push(cookie),
        }
    }
    match HeaderValue::from_bytes(&others.join(&b"; "[..])) {
        Ok(others) if !others.is_empty() => headers.insert(COOKIE, others),
        _ => headers.remove(COOKIE),
    };
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_is_for_one_route_one_password_and_one_month() {
        let (now, scope) = (
            1_800_000_000,
            Scope {
                name: "a.local",
                is_tls: true,
            },
        );
        let cookie = Sessions::of("record").begin(scope, now);
        let line = format!("a=1; {}; b=2", cookie.split(';').next().unwrap());
        let mut headers = HeaderMap::from_iter([(COOKIE, line.parse().unwrap())]);
        let token = take_tokens(&mut headers).remove(0);
        assert_eq!(headers[COOKIE], "a=1; b=2");
        let accepts = |record, scope, now| Sessions::of(record).accepts(&token, scope, now);
        assert!(accepts("record", scope, now - 60) && accepts("record", scope, now + LIFE - 1));
        assert!(!accepts("record", scope, now + LIFE + 1) && !accepts("record", scope, 0));
        assert!(!accepts("another record", scope, now));
        assert!(!accepts(
            "record",
            Scope {
                name: "b.local",
                ..scope
            },
            now
        ));
        assert!(!accepts(
            "record",
            Scope {
                is_tls: false,
                ..scope
            },
            now
        ));
    }
}
