//! Version 0 of the protocol, which every server speaks: see gitprotocol-pack(5). Pure.

use crate::pack::MAX_OBJECT;
use crate::{DAMAGED, Error, Result, printable};
use std::collections::BTreeMap;

const NOT_GIT: &str = "this is not a Git repository: use the URL that git clone takes";
/// Without `ofs-delta`, a delta names its base by ID. Some servers refuse a client without `multi_ack_detailed`.
const CAPABILITIES: [&str; 6] = [
    "multi_ack_detailed",
    "side-band-64k",
    "no-progress",
    "shallow",
    "filter",
    "object-format=sha256",
];

/// The newest commit of a branch.
#[derive(Clone, Debug)]
pub struct Head {
    /// Its ID, in hexadecimal digits.
    pub commit: String,
    /// Those that both sides have.
    capabilities: Vec<&'static str>,
}

/// Takes the payload of the next pkt-line. That of a flush is empty.
fn take_line<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::from_str_radix(std::str::from_utf8(rest.get(..4)?).ok()?, 16).ok()?;
    rest.split_off(..length.max(4))?.get(4..)
}

fn line(text: &str) -> String {
    format!("{:04x}{text}\n", text.len() + 5)
}

impl Head {
    /// Finds a branch or a tag in a server's list of references. An empty name stands for the default branch.
    pub(crate) fn find(mut list: &[u8], branch: &str) -> Result<Self, Error> {
        // In the order of their precedence. An annotated tag is listed again with its commit.
        let wanted = match branch {
            "" => vec!["HEAD".to_owned()],
            _ => vec![
                format!("refs/heads/{branch}"),
                format!("refs/tags/{branch}^{{}}"),
                format!("refs/tags/{branch}"),
            ],
        };
        let (mut capabilities, mut found) = (Vec::new(), BTreeMap::new());
        while !list.is_empty() {
            let text = String::from_utf8_lossy(take_line(&mut list).ok_or(NOT_GIT)?);
            let (reference, offered) = text.split_once('\0').unwrap_or((&text, ""));
            if capabilities.is_empty() {
                let is_offered = |name: &&str| offered.split_whitespace().any(|other| other == *name);
                capabilities.extend(CAPABILITIES.into_iter().filter(is_offered));
            }
            match reference.trim_end().split_once(' ') {
                Some(("ERR", message)) => return Err(refusal(message.as_bytes()).into()),
                Some((id, name)) if wanted.iter().any(|one| one == name) => {
                    let rank = wanted.iter().position(|one| one == name);
                    let is_id =
                        matches!(id.len(), 40 | 64) && id.bytes().all(|digit| digit.is_ascii_hexdigit());
                    let commit = is_id.then(|| id.to_ascii_lowercase()).ok_or(NOT_GIT)?;
                    found.insert(rank, commit);
                }
                _ => {}
            }
        }

        if let Some((_, commit)) = found.pop_first() {
            return Ok(Self { commit, capabilities });
        }
        Err(match branch {
            "" => Error::NoDefaultBranch,
            _ => Error::NoBranch(branch.to_owned()),
        })
    }

    /// The request for this commit, without its history and its large files.
    pub(crate) fn request(&self) -> String {
        let mut text = line(&format!("want {} {}", self.commit, self.capabilities.join(" ")));
        if self.capabilities.contains(&"shallow") {
            text += &line("deepen 1");
        }
        if self.capabilities.contains(&"filter") {
            text += &line(&format!("filter blob:limit={MAX_OBJECT}"));
        }
        text + "0000" + &line("done")
    }
}

fn refusal(message: &[u8]) -> String {
    format!("the server says: {}", printable(message))
}

/// The pack in the answer to [`Head::request`].
pub(crate) fn pack_in(mut answer: &[u8]) -> Result<Vec<u8>> {
    let mut pack = Vec::with_capacity(answer.len());
    // A server without side bands sends the pack as it is.
    while !answer.is_empty() && !answer.starts_with(b"PACK") {
        match take_line(&mut answer).ok_or(DAMAGED)? {
            [1, piece @ ..] => pack.extend_from_slice(piece),
            [3, message @ ..] | [b'E', b'R', b'R', b' ', message @ ..] => return Err(refusal(message)),
            _ => {}
        }
    }
    pack.extend_from_slice(answer);
    Ok(pack)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_branch_wins_over_a_tag_and_an_annotated_tag_means_its_commit() {
        let names = ["heads/both", "tags/both", "tags/light", "tags/v1", "tags/v1^{}"];
        let lines = names
            .iter()
            .enumerate()
            .map(|(at, name)| line(&format!("{} refs/{name}", at.to_string().repeat(40))));
        let list: String = lines.collect();

        let found =
            ["both", "light", "v1"].map(|name| Head::find(list.as_bytes(), name).unwrap().commit.remove(0));
        assert_eq!(found, ['0', '2', '4']);
    }
}
