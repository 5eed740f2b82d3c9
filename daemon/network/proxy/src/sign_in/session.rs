//! Sessions as signed cookies, which every board can check by itself.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use http::header::{COOKIE, HeaderMap, HeaderValue};
use model::password::random_bytes;
use model::sign_in::SessionId;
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

    /// The value of a session's cookie.
    pub fn sign(&self, id: SessionId, scope: Scope<'_>) -> String {
        let signature = BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&self.0, claim(scope, id).as_bytes()));
        format!("{}.{signature}.{}", id.end, id.nonce)
    }

    /// The session of a cookie's value, unless that is forged or has expired.
    pub fn verify(&self, cookie: &str, scope: Scope<'_>, now: i64) -> Option<SessionId> {
        let (end, rest) = cookie.split_once('.')?;
        let (signature, nonce) = rest.split_once('.').unwrap_or((rest, "0"));
        let id = SessionId {
            end: end.parse().ok()?,
            nonce: nonce.parse().ok()?,
        };
        let signature = BASE64_URL_SAFE_NO_PAD.decode(signature).ok()?;
        hmac::verify(&self.0, claim(scope, id).as_bytes(), &signature).ok()?;
        // The upper limit keeps a board whose clock is in 1970 from accepting every session that has expired.
        (now..now + LIFE + CLOCK_SKEW).contains(&id.end).then_some(id)
    }
}

fn claim(Scope { name, is_tls }: Scope<'_>, SessionId { end, nonce }: SessionId) -> String {
    match nonce {
        0 => format!("{name} {is_tls} {end}"),
        _ => format!("{name} {is_tls} {end} {nonce}"),
    }
}

/// A new session. `now`: seconds since 1970. The nonce only tells the sessions of one second apart.
pub fn begin(now: i64) -> SessionId {
    SessionId {
        end: now + LIFE,
        nonce: random_bytes::<4>().map_or(1, u32::from_be_bytes),
    }
}

/// The value of `Set-Cookie`. An empty `value` removes the cookie.
pub fn set_cookie(value: &str, scope: Scope<'_>) -> String {
    let name = NAMES[usize::from(scope.is_tls)];
    let life = if value.is_empty() { 0 } else { LIFE };
    let secure = if scope.is_tls { "; Secure" } else { "" };
    format!("{name}={value}; Max-Age={life}; Path=/; HttpOnly; SameSite=Lax{secure}")
}

/// True for two different names that end in the same two labels. Browsers send no cookies with calls between other names.
pub fn are_siblings(one: &str, other: &str) -> bool {
    one != other && one.rsplit('.').take(2).eq(other.rsplit('.').take(2))
}

/// Takes the sessions' cookies out of a request, so that the program can't leak them. Returns their values.
pub fn take_cookies(headers: &mut HeaderMap) -> Vec<String> {
    let (mut values, mut others) = (Vec::new(), Vec::new());
    let lines = headers.get_all(COOKIE).into_iter();
    for cookie in lines
        .flat_map(|line| line.as_bytes().split(|byte| *byte == b';'))
        .map(<[u8]>::trim_ascii)
    {
        let value = |name: &&str| cookie.strip_prefix(name.as_bytes())?.strip_prefix(b"=");
        match NAMES.iter().find_map(value) {
            // A browser has one for each scheme. Each further value would cost a signature.
            Some(_) if values.len() >= 2 * NAMES.len() => {}
            Some(value) => values.push(String::from_utf8_lossy(value).into_owned()),
            None => others.push(cookie),
        }
    }
    match HeaderValue::from_bytes(&others.join(&b"; "[..])) {
        Ok(others) if !others.is_empty() => headers.insert(COOKIE, others),
        _ => headers.remove(COOKIE),
    };
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_without_a_nonce_stays_valid() {
        let (sessions, scope) = (
            Sessions::of("record"),
            Scope {
                name: "a.local",
                is_tls: true,
            },
        );
        let cookie = format!(
            "100.{}",
            BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&sessions.0, b"a.local true 100"))
        );
        assert!(sessions.verify(&cookie, scope, 0).is_some());
        assert!(sessions.verify(&format!("{cookie}.1"), scope, 0).is_none());
    }

    #[test]
    fn a_session_is_for_one_route_one_password_and_one_month() {
        let (now, scope) = (
            1_800_000_000,
            Scope {
                name: "a.local",
                is_tls: true,
            },
        );
        let cookie = set_cookie(&Sessions::of("record").sign(begin(now), scope), scope);
        let line = format!("a=1; {}; b=2", cookie.split(';').next().unwrap());
        let mut headers = HeaderMap::from_iter([(COOKIE, line.parse().unwrap())]);
        let value = take_cookies(&mut headers).remove(0);
        assert_eq!(headers[COOKIE], "a=1; b=2");
        let accepts = |record, scope, now| Sessions::of(record).verify(&value, scope, now).is_some();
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
