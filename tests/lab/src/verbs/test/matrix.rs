//! Divides all pieces among the jobs of the nightly run. Each job has a machine of its own, so it repeats the
//! pieces that its pieces need.

use serde::Serialize;

use super::{
    choice::with_needs,
    groups::{GROUPS, VM},
    pieces::{FIRST_TIER, Piece, SETUP},
};

/// A third of GitHub's limit for a job: the pieces' times are from single runs, and its machines may be
/// slower.
const JOB_MINUTES: u32 = 120;

/// An entry of the matrix in `.github/workflows/nightly.yml`.
#[derive(Debug, Serialize)]
pub struct Job {
    name: String,
    /// With all that they need, in order.
    #[serde(rename = "parts")]
    pieces: Vec<&'static str>,
}

/// The jobs that together run what `--all` runs.
pub fn jobs() -> Vec<Job> {
    // `vm` runs the tests that the first tier skips. `--no-skips` can only know that within one job.
    let first: Vec<&Piece> = FIRST_TIER.iter().chain([&VM]).collect();
    let mut jobs = vec![job(format!("first tier and {}", VM.name), &first)];

    for (group, pieces) in GROUPS {
        let batches = divide(pieces.iter().filter(|piece| **piece != VM), JOB_MINUTES);
        for (number, batch) in (1..).zip(&batches) {
            jobs.push(job(format!("{group} {number}/{}", batches.len()), batch));
        }
    }
    jobs
}

/// Fills one batch after the other, as neighbouring pieces mostly have the same needs.
fn divide(pieces: impl Iterator<Item = &'static Piece>, limit: u32) -> Vec<Vec<&'static Piece>> {
    let mut batches: Vec<Vec<&'static Piece>> = Vec::new();
    for piece in pieces {
        match batches.last_mut() {
            Some(batch) if minutes(&[&batch[..], &[piece]].concat()) <= limit => batch.push(piece),
            _ => batches.push(vec![piece]),
        }
    }
    batches
}

fn job(name: String, chosen: &[&'static Piece]) -> Job {
    let pieces = on_new_machine(chosen).iter().map(|piece| piece.name).collect();
    Job { name, pieces }
}

fn minutes(chosen: &[&'static Piece]) -> u32 {
    on_new_machine(chosen).iter().map(|piece| piece.minutes).sum()
}

/// Every job begins with `setup`, as `--all` does.
fn on_new_machine(chosen: &[&'static Piece]) -> Vec<&'static Piece> {
    with_needs(&[&[&SETUP], chosen].concat())
}

#[cfg(test)]
mod tests {
    use super::{super::groups::all_pieces, *};

    fn named(names: &[&str]) -> Vec<&'static Piece> {
        all_pieces().filter(|piece| names.contains(&piece.name)).collect()
    }

    #[test]
    fn every_piece_runs_and_only_needed_pieces_run_twice() {
        let jobs = jobs();
        for piece in all_pieces() {
            let runs = jobs.iter().filter(|job| job.pieces.contains(&piece.name)).count();
            let is_needed = all_pieces().any(|other| other.needs.contains(&piece));
            assert!(runs == 1 || is_needed && runs > 1, "{}: {runs}", piece.name);
        }
    }

    #[test]
    fn every_job_has_its_needs_and_fits_the_time() {
        for job in jobs() {
            let pieces = named(&job.pieces);
            assert_eq!(with_needs(&pieces), pieces, "{}", job.name);
            assert!(minutes(&pieces) <= JOB_MINUTES, "{}", job.name);
        }
    }

    #[test]
    fn a_need_counts_once_in_each_job() {
        let pieces = named(&["image-small", "image-imager"]);
        let together = named(&["setup", "image-build", "image-small", "image-imager"]);
        let limit: u32 = together.iter().map(|piece| piece.minutes).sum();
        assert_eq!(divide(pieces.iter().copied(), limit).len(), 1);
        assert_eq!(divide(pieces.iter().copied(), limit - 1).len(), 2);
    }

    #[test]
    fn the_first_tier_shares_its_job_with_vm() {
        assert_eq!(
            serde_json::to_string(&jobs()[0]).unwrap(),
            r#"{"name":"first tier and vm","parts":["setup","build","verify","unit","e2e","chaos","vm"]}"#
        );
    }
}
