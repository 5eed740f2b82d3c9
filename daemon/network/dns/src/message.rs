//! DNS messages: from bytes to a question, from what was found to bytes. Pure.
//!
//! A question to other servers is passed on as it came, but for its number, and so is what they answer: nothing that this code does
//! not know is lost on the way.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use hickory_proto::{
    op::{Edns, Header, Message, MessageType, Metadata, OpCode, Query, ResponseCode},
    rr::{DNSClass, Name, RData, Record, RecordType, rdata},
    serialize::binary::{BinDecodable, BinDecoder, BinEncodable, BinEncoder},
};
use model::{https::is_within, remote::INTERNAL_DOMAIN};

use crate::zone::{Addresses, Lookup, Zone};

/// Seconds that an answer of ours may be kept. Docker says 600, and callers go on to addresses that are nobody's any more.
const TTL: u32 = 2;
/// A message's fixed beginning, in bytes.
const HEADER: usize = 12;
/// The largest datagram if nothing else is said (RFC 1035, 4.2.1).
const SMALL: u16 = 512;
/// The longest datagram that is sent or taken, whatever a caller offers.
pub const LARGE: u16 = 4096;
/// The EDNS record at a message's end, in bytes.
const EDNS: usize = 11;
/// An address in an answer, in bytes: its name is a pointer to the question's.
const ADDRESS: usize = 16;
/// The same with an IPv6 address.
const ADDRESS_IPV6: usize = 28;
/// The most addresses in a datagram: beyond 120 hickory writes names out, and a hundred are plenty to choose from. All come by TCP.
const MANY: usize = 100;

/// A message that came in, as far as it is understood.
pub enum Parsed {
    /// Nothing that deserves an answer.
    Invalid,
    /// A rejected query, with the error response to send.
    Rejected(Vec<u8>),
    /// A question.
    Question(Box<Question>),
}

/// One question.
#[derive(Debug)]
pub struct Question {
    metadata: Metadata,
    query: Query,
    /// The largest datagram that the asker takes, if it speaks EDNS.
    payload: Option<u16>,
    wants_signatures: bool,
}

/// Equal for questions that can share a response.
#[derive(PartialEq, Eq, Hash)]
pub(crate) struct QuestionKey {
    query: Query,
    payload: Option<u16>,
    flags: [bool; 3],
}

/// Understands a message that came in.
pub fn parse(bytes: &[u8]) -> Parsed {
    // Counted before anything is made room for: a liar may claim 65535 questions.
    let Some([_, _, flags, _, high, low, ..]) = bytes.get(..HEADER) else {
        return Parsed::Invalid;
    };
    let questions = u16::from_be_bytes([*high, *low]);
    if flags & 0x80 != 0 {
        // Answers to answers would go round for ever.
        return Parsed::Invalid;
    }
    let Ok(Header { metadata, .. }) = Header::read(&mut BinDecoder::new(bytes)) else {
        return Parsed::Invalid;
    };
    if metadata.op_code != OpCode::Query {
        return Parsed::Rejected(plain(&metadata, ResponseCode::NotImp));
    }
    if questions != 1 {
        return Parsed::Rejected(plain(&metadata, ResponseCode::FormErr));
    }
    let Ok(mut message) = Message::from_vec(bytes) else {
        return Parsed::Invalid;
    };
    let Some(query) = message.queries.pop() else {
        return Parsed::Invalid;
    };
    let asked = Question {
        metadata,
        payload: message.edns.as_ref().map(Edns::max_payload),
        wants_signatures: message.edns.as_ref().is_some_and(|edns| edns.flags().dnssec_ok),
        query,
    };
    if message.version() > 0 {
        return Parsed::Rejected(asked.failed(ResponseCode::BADVERS, SMALL));
    }
    if asked.query.query_class != DNSClass::IN
        || matches!(asked.query.query_type, RecordType::AXFR | RecordType::IXFR)
    {
        return Parsed::Rejected(asked.failed(ResponseCode::Refused, SMALL));
    }
    Parsed::Question(Box::new(asked))
}

fn plain(metadata: &Metadata, code: ResponseCode) -> Vec<u8> {
    let mut message = Message::response(metadata.id, metadata.op_code);
    message.metadata.response_code = code;
    bytes(&message, SMALL)
}

fn bytes(message: &Message, limit: u16) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut encoder = BinEncoder::new(&mut bytes);
    encoder.set_max_size(limit);
    match message.emit(&mut encoder) {
        Ok(()) => bytes,
        // Only a question longer than a datagram could do that, and names are 255 bytes long at most.
        Err(_) => Vec::new(),
    }
}

impl Question {
    /// The longest datagram that the asker takes, in bytes.
    pub fn limit(&self) -> u16 {
        self.payload.unwrap_or(SMALL).clamp(SMALL, LARGE)
    }

    /// True if it asks for a standalone container that does not run, as far as the zone knows.
    pub fn is_for_stopped_container(&self, zone: &Zone<'_>) -> bool {
        self.is_for_addresses() && text(&self.query.name).is_some_and(|name| zone.is_stopped_container(&name))
    }

    /// The zone's answer; none if somebody else is to be asked. The addresses are turned on by `turn`, so that callers
    /// who take the first one go round.
    pub fn answer(&self, zone: &Zone<'_>, turn: usize, limit: u16) -> Option<Vec<u8>> {
        let found = match self.query.query_type {
            RecordType::PTR => match reversed(&self.query.name) {
                Some(address) => zone.reverse(address),
                None => Lookup::External,
            },
            _ => text(&self.query.name).map_or(Lookup::External, |name| zone.forward(&name)),
        };
        let mut message = self.response(ResponseCode::NoError);
        message.metadata.authoritative = true;
        match found {
            Lookup::External => return None,
            Lookup::NotFound => message.metadata.response_code = ResponseCode::NXDomain,
            // Whoever asks for a kind that it has not must learn that the name exists, and look no further.
            Lookup::Addresses(mut addresses) => {
                if !addresses.is_empty() {
                    let by = turn % addresses.len();
                    addresses.rotate_left(by);
                }
                message.answers = addresses
                    .into_iter()
                    .filter_map(|one| self.data(one))
                    .map(|data| self.record(data))
                    .collect();
            }
            Lookup::Name(name) => match Name::from_ascii(format!("{name}.")) {
                Ok(name) => message.answers = vec![self.record(RData::PTR(rdata::PTR(name)))],
                Err(_) => message.metadata.response_code = ResponseCode::NXDomain,
            },
        }
        truncate_to(&mut message, limit);
        Some(bytes(&message, limit))
    }

    /// The name in lower case, unless it has bytes that no host name has.
    pub fn name(&self) -> Option<String> {
        Some(text(&self.query.name)?.to_ascii_lowercase())
    }

    /// The name in small letters, if it is that of a host on the LAN: one label and `local`. Longer names belong to name servers.
    pub fn lan_host(&self) -> Option<String> {
        let name = self.name()?;
        name.split_once('.')
            .is_some_and(|(_, domain)| domain == "local")
            .then_some(name)
    }

    /// True if a name server knows the name, by its answer.
    pub fn is_answered_by(&self, answer: &[u8]) -> bool {
        Header::read(&mut BinDecoder::new(answer)).is_ok_and(|header| {
            let has_content = header.counts.answers > 0 || header.metadata.truncation;
            header.metadata.response_code == ResponseCode::NoError
                && (has_content || self.query.query_type != RecordType::A)
        })
    }

    /// The answer for a name that has these addresses and no other records.
    pub fn with_addresses(&self, addresses: &[Ipv4Addr]) -> Vec<u8> {
        let mut message = self.response(ResponseCode::NoError);
        let data = addresses.iter().filter_map(|ipv4| {
            self.data(Addresses {
                ipv4: *ipv4,
                ipv6: None,
            })
        });
        message.answers = data.map(|data| self.record(data)).collect();
        bytes(&message, SMALL)
    }

    /// An answer without any content.
    pub fn failed(&self, code: ResponseCode, limit: u16) -> Vec<u8> {
        bytes(&self.response(code), limit)
    }

    /// The name does not exist.
    pub fn not_found(&self) -> Vec<u8> {
        self.failed(ResponseCode::NXDomain, SMALL)
    }

    /// Nobody could say.
    pub fn server_failure(&self) -> Vec<u8> {
        self.failed(ResponseCode::ServFail, SMALL)
    }

    /// The answer is longer than a datagram: the asker may come by TCP.
    pub fn truncated(&self) -> Vec<u8> {
        let mut message = self.response(ResponseCode::NoError);
        message.metadata.truncation = true;
        bytes(&message, SMALL)
    }

    fn response(&self, code: ResponseCode) -> Message {
        let mut message = Message::response(self.metadata.id, OpCode::Query);
        message.metadata = Metadata::response_from_request(&self.metadata);
        message.metadata.recursion_available = true;
        message.metadata.response_code = code;
        message.add_query(self.query.clone());
        if self.payload.is_some() {
            let mut edns = Edns::new();
            edns.set_max_payload(LARGE);
            message.set_edns(edns);
        }
        message
    }

    /// The address of the kind that is asked for.
    fn data(&self, one: Addresses) -> Option<RData> {
        match self.query.query_type {
            RecordType::A | RecordType::ANY => Some(RData::A(rdata::A(one.ipv4))),
            RecordType::AAAA => Some(RData::AAAA(rdata::AAAA(one.ipv6?))),
            _ => None,
        }
    }

    fn record(&self, data: RData) -> Record {
        Record::from_rdata(self.query.name.clone(), TTL, data)
    }

    /// The verdict on bytes as an answer to this question under another number; none if they are no answer to it.
    pub fn verdict_on(&self, number: u16, bytes: &[u8]) -> Option<Verdict> {
        let mut decoder = BinDecoder::new(bytes);
        let header = Header::read(&mut decoder).ok()?;
        if header.metadata.id != number || header.metadata.message_type != MessageType::Response {
            return None;
        }
        let verdict = match header.metadata.response_code {
            ResponseCode::NoError | ResponseCode::NXDomain => Verdict::Final,
            _ => Verdict::Failed,
        };
        // Who does not understand a question may not repeat it.
        if header.counts.queries == 0 {
            return (verdict == Verdict::Failed).then_some(verdict);
        }
        let query = Query::read(&mut decoder).ok()?;
        (header.counts.queries == 1 && query == self.query).then_some(verdict)
    }

    /// True if addresses are asked for.
    pub fn is_for_addresses(&self) -> bool {
        self.is_for_ipv6() || matches!(self.query.query_type, RecordType::A | RecordType::ANY)
    }

    /// True if the answer may have addresses. HTTPS records have them as hints.
    pub fn may_yield_addresses(&self) -> bool {
        self.is_for_addresses() || self.query.query_type == RecordType::HTTPS
    }

    /// True if the name is in the domain `internal`.
    pub fn is_internal(&self) -> bool {
        self.name().is_some_and(|name| is_within(&name, INTERNAL_DOMAIN))
    }

    pub(crate) fn key(&self) -> QuestionKey {
        QuestionKey {
            query: self.query.clone(),
            payload: self.payload,
            flags: [
                self.wants_signatures,
                self.metadata.checking_disabled,
                self.metadata.recursion_desired,
            ],
        }
    }

    /// The response to a question with the same key, with the ID and the name's capitals of `question`: clients compare both.
    pub(crate) fn adopt(&self, question: &[u8], response: &[u8]) -> Vec<u8> {
        let mut response = with_id(response, self.number());
        let end = HEADER + self.query.name.iter().map(|label| label.len() + 1).sum::<usize>();
        if let (Some(own), Some(other)) = (question.get(HEADER..end), response.get_mut(HEADER..end))
            && own.eq_ignore_ascii_case(other)
        {
            other.copy_from_slice(own);
        }
        response
    }

    /// A query for the name with one more label; none if that name is too long.
    pub(crate) fn query_below(&self, label: &str) -> Option<Vec<u8>> {
        let mut message = Message::query();
        message.metadata.recursion_desired = true;
        message.add_query(Query::query(
            self.query.name.prepend_label(label).ok()?,
            RecordType::A,
        ));
        message.to_vec().ok()
    }

    /// True if IPv6 addresses are asked for.
    pub fn is_for_ipv6(&self) -> bool {
        self.query.query_type == RecordType::AAAA
    }

    /// The asker's own number.
    pub fn number(&self) -> u16 {
        self.metadata.id
    }
}

/// The worth of an answer from another server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// It is so.
    Final,
    /// Another one may know more.
    Failed,
}

/// Leaves out the addresses that a datagram has no room for, and says so: beside the rest the EDNS record must find its place.
fn truncate_to(message: &mut Message, limit: u16) {
    let question: usize = message.queries.iter().map(|query| query.name.len() + 2 + 4).sum();
    let address = match message.answers.first().map(|record| &record.data) {
        Some(RData::AAAA(_)) => ADDRESS_IPV6,
        _ => ADDRESS,
    };
    let room = match limit {
        ..=LARGE => (usize::from(limit).saturating_sub(HEADER + question + EDNS) / address).min(MANY),
        _ => usize::MAX,
    };
    if message.answers.len() > room {
        message.answers.truncate(room);
        message.metadata.truncation = true;
    }
}

/// True if a response is `SERVFAIL` or `REFUSED`.
pub(crate) fn is_failure(response: &[u8]) -> bool {
    let code = Header::read(&mut BinDecoder::new(response)).map(|header| header.metadata.response_code);
    matches!(code, Ok(ResponseCode::ServFail | ResponseCode::Refused))
}

/// The same message under another number.
pub fn with_id(bytes: &[u8], number: u16) -> Vec<u8> {
    let mut copy = bytes.to_vec();
    if let Some(place) = copy.get_mut(..2) {
        place.copy_from_slice(&number.to_be_bytes());
    }
    copy
}

/// A name as text, without the dot at its end. None if a label holds what no name of ours can: a dot, or bytes that are no text.
fn text(name: &Name) -> Option<String> {
    let mut all = String::new();
    for label in name.iter() {
        let label = std::str::from_utf8(label).ok()?;
        if label.contains('.') {
            return None;
        }
        if !all.is_empty() {
            all.push('.');
        }
        all.push_str(label);
    }
    (!all.is_empty()).then_some(all)
}

/// The address that a name below `in-addr.arpa` or `ip6.arpa` stands for.
fn reversed(name: &Name) -> Option<IpAddr> {
    let text = text(name)?.to_ascii_lowercase();
    if let Some(digits) = text.strip_suffix(".ip6.arpa") {
        return reversed_ipv6(digits).map(IpAddr::V6);
    }
    let mut octets: Vec<&str> = text.strip_suffix(".in-addr.arpa")?.split('.').collect();
    octets.reverse();
    octets.join(".").parse().ok().map(IpAddr::V4)
}

/// Thirty-two digits of base 16, the last one first (RFC 3596, 2.5).
fn reversed_ipv6(digits: &str) -> Option<Ipv6Addr> {
    let mut address = 0_u128;
    let mut count = 0;
    for digit in digits.split('.').rev() {
        let value = u8::from_str_radix(digit, 16).ok().filter(|_| digit.len() == 1)?;
        address = address << 4 | u128::from(value);
        count += 1;
    }
    (count == 32).then(|| address.into())
}
