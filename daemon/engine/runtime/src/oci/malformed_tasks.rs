//! Malformed tasks: each gives a spec or an error with an explanation, and no panic.

#[path = "../../../../model/tests/malformed/mod.rs"]
mod malformed;

use super::*;
use malformed::malformed;
use proptest::prelude::*;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn make_a_spec_or_an_error(body in malformed("Task"), on_boards_network in any::<bool>()) {
        let Ok(mut task) = serde_json::from_value::<Task>(body) else { return Ok(()) };
        let _ = check(&task);
        let board = TemplateBoard { hostname: "board-1".into(), os: "linux".into(), architecture: "aarch64".into() };
        let data = spec::template::fields(&task, &board);
        let filled = task.spec.container_spec.as_ref().map(|container| spec::template::expand(container, &data));
        if let Some(Ok(filled)) = filled {
            task.spec.container_spec = Some(filled);
        }
        let image = ImageConfig::default();
        let own = task.spec.container_spec.as_ref().and_then(|container| uses("0123", &image, container).ok());
        let own = own.unwrap_or_default();
        for used in &own {
            prop_assert!(model::check_volume_name(&used.name).is_ok(), "{}", used.name);
        }
        let attached = tests::attached();
        let parts = Parts {
            task: &task,
            image: &image,
            user: User::default(),
            network: (!on_boards_network).then_some(&attached),
            joined: &Joined::Usual,
            namespaces: JoinedNamespaces::default(),
            board: &board,
            files: Path::new("/run/files"),
            secrets: &[],
            options: &HostOptions::of(&task),
            devices: &[],
            init: None,
            uses: &own,
            mounted_images: &[],
            places: &tests::places(),
            sysinfo: SysInfo::default(),
        };
        let _ = build(&parts);
        if let Some(container) = &task.spec.container_spec {
            hosts(&parts, container, "127.0.1.1 board-1\n");
            resolv_conf(container, "nameserver 10.0.0.1\n", !on_boards_network);
        }
    }
}
