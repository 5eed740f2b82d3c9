//! Conditions of whole apps.

use crate::ClusterView;
use management::{App, AppStatus, UnfinishedImport};
use model::{Condition, ConditionKind, Notice, Subject, SubjectKind, notice};

pub(super) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let failed = cluster.view.apps().filter_map(|app| failed_rehearsal(app));
    let unfinished = cluster
        .view
        .apps()
        .filter_map(|app| unfinished_restore(cluster, app));
    failed
        .chain(unfinished)
        .chain(waiting_containers(cluster))
        .chain(
            cluster
                .view
                .unfinished_imports()
                .map(|import| unfinished_import(&import)),
        )
        .chain(cluster.view.apps().filter_map(|app| newer_file(cluster, app)))
        .chain(at_risk(cluster))
        .chain(super::backup_scope::conditions(cluster))
        .collect()
}

fn unfinished_import(import: &UnfinishedImport) -> Condition {
    let message = format!("its import from {} has not finished", import.host);

    Condition::new(ConditionKind::ImportUnfinished, message)
        .about(Subject::new(SubjectKind::App, &import.app, ""))
        .advise(format!("wait if that command still runs. {}", import.advice()))
}

fn newer_file(cluster: &ClusterView, app: &App) -> Option<Condition> {
    let (name, version) = (&app.name, app.deployed.as_ref()?);
    let (compared, revision) = cluster.reports.newer_files.get(name)?;
    // An app that follows a repository gets the hint from its link.
    if *compared != version.number || app.git.is_some() || cluster.view.members_of(name).next().is_none() {
        return None;
    }
    let message = format!(
        "the catalog has a newer file of {}, revision {revision}",
        version.origin.as_ref()?
    );
    let advice =
        format!("\"bramble app upgrade {name}\" shows the difference, and keeps your answers and edits");
    Some(
        Condition::new(ConditionKind::AppFileNewer, message)
            .about(Subject::new(SubjectKind::App, name, ""))
            .advise(advice),
    )
}

fn unfinished_restore(cluster: &ClusterView, app: &App) -> Option<Condition> {
    let (name, restore) = (&app.name, app.unfinished_restore.as_ref()?);
    if cluster.view.operations().any(|one| one.completes(restore)) {
        return None;
    }
    // A removed app can't be restored until it is deployed again.
    if !cluster
        .view
        .services()
        .any(|service| service.app() == name.as_str())
    {
        return None;
    }
    let message = if restore.damaged.is_empty() {
        notice![
            "its restore ended halfway, so it does not start: ",
            Notice::volumes(&restore.volumes),
            " may be of different moments"
        ]
    } else {
        notice![
            "its backup is damaged, so it does not start: files are missing from ",
            Notice::volumes(&restore.damaged)
        ]
    };
    let condition = Condition::new(ConditionKind::RestoreUnfinished, message).about(Subject::new(
        SubjectKind::App,
        name,
        "",
    ));
    Some(
        condition
            .advise(app.restore_advice())
            .offer(model::RemedyAction::RepeatRestore, name),
    )
}

/// The standalone containers that the restore of a cluster has left on their lost boards.
fn waiting_containers(cluster: &ClusterView) -> impl Iterator<Item = Condition> {
    let view = &cluster.view;
    let ended = view.operations().filter(|one| one.status.state.has_ended());
    let boards = ended
        .flat_map(|one| &one.status.recovery)
        .flat_map(|recovery| &recovery.boards);

    boards.flat_map(|old| &old.waiting).filter_map(|(id, data)| {
        let container = view.service(id)?;
        let message = notice![
            Notice::member(&container.spec.name),
            " is not back, as the restore of the cluster has not brought ",
            Notice::data(data)
        ];
        let advice = format!(
            "repeat bramble restore --cluster. Before that, \"bramble volume use {data} BOARD\" takes the files \
             that a board has, and \"bramble volume start-empty {data}\" continues without the files"
        );

        let subject = Subject::new(SubjectKind::App, container.app(), "");
        Some(Condition::new(ConditionKind::RestoreUnfinished, message).about(subject).advise(advice))
    })
}

fn failed_rehearsal(app: &App) -> Option<Condition> {
    let (name, rehearsals) = (&app.name, app.rehearsals.as_ref()?);
    let message = format!("its backup failed a rehearsal: {}", rehearsals.failure.as_ref()?);
    let advice = format!(
        "run bramble backup {name}, then bramble backup rehearse {name}, which shows the copy's last log lines. If the app can't run without \
         other networks, set the container label {}=false",
        management::REHEARSE_LABEL
    );
    Some(
        Condition::new(ConditionKind::RehearsalFailed, message)
            .about(Subject::new(SubjectKind::App, name, ""))
            .advise(advice)
            .offer(model::RemedyAction::BackUp, name),
    )
}

/// Protected apps that would not survive the loss of a board.
fn at_risk(cluster: &ClusterView) -> Vec<Condition> {
    let is_watched = |name: &str| {
        let mut open = cluster
            .view
            .operations()
            .filter(|one| !one.status.state.has_ended());
        cluster.view.app(name).is_some_and(|app| app.spec.is_protected)
            && !open.any(|one| one.spec.app() == Some(name))
    };
    // A board that is down has a condition of its own, which explains every app's risk.
    let is_whole = cluster.view.nodes().all(|node| !cluster.is_gone(&node.id));
    let is_at_risk = |status: &AppStatus| {
        !status.risks.is_empty() && (is_whole || status.volumes.iter().any(|volume| !volume.is_replicated))
    };
    if !cluster.view.apps().any(|app| is_watched(&app.name)) {
        return Vec::new();
    }
    cluster
        .apps(&is_watched)
        .into_iter()
        .filter(is_at_risk)
        .map(|status| unprotected(&status))
        .collect()
}

fn unprotected(status: &AppStatus) -> Condition {
    let name = &status.app.name;
    let message = notice![
        "it would not survive the loss of a board: ",
        status.mentions.join(&status.risks, "; ")
    ];
    let advice = format!(
        "\"bramble app protect {name}\" protects it again, \"bramble app protect {name} --off\" ends this warning"
    );
    let subject = Subject::new(SubjectKind::App, name, "");
    Condition::new(ConditionKind::AppUnprotected, message)
        .about(subject)
        .advise(advice)
}
