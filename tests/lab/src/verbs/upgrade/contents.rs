//! The contents of a recorded cluster: an object of each kind that its release can store.

/// Places in [`super::RELEASES`].
const FIRST: usize = 0;
pub const FIRST_WITH_BACKUPS: usize = 1;
const FIRST_WITH_APPS: usize = 2;
const FIRST_WITH_WHOLE_APPS: usize = 3;
const FIRST_WITH_CLAIMS: usize = 4;

/// The port of the service `pages`, which serves the volume's file, the secret and the config.
pub const PORT: u16 = 8080;
/// The content of the volume's file on the card, and in the backup.
pub const PAGE: &str = "recorded";
pub const SAVED_PAGE: &str = "saved";

/// Something that an owner has made. Commands are lines of the shell on the board.
pub struct Content {
    /// The first release that has it.
    since: usize,
    /// The command that makes it, for the old daemon.
    pub make: &'static str,
    /// A command that shows it, and a part of the output, for both daemons.
    pub ask: &'static str,
    pub answer: &'static str,
    /// True if a restored cluster has it too.
    pub is_saved: bool,
}

const SAVED: Content = Content {
    since: FIRST,
    make: "",
    ask: "",
    answer: "",
    is_saved: true,
};

/// In the order in which they are made. Services have no digests, as the lab's images differ between machines.
const CONTENTS: &[Content] = &[
    Content {
        make: "docker network create --driver overlay back",
        ask: "docker network ls",
        answer: "back",
        ..SAVED
    },
    Content {
        make: "docker node update --label-add room=kitchen board-1",
        ask: "docker node inspect --format {{.Spec.Labels}} board-1",
        answer: "room:kitchen",
        ..SAVED
    },
    Content {
        make: "printf hunter2 | docker secret create password -; printf hunter2 | docker config create settings -; \
               docker run --rm --volume data:/data alpine sh -c 'printf saved >/data/page'; \
               docker service create --no-resolve-image --name pages --publish 8080:80 --network back --secret password --config settings \
               --constraint node.labels.room==kitchen --mount type=volume,source=data,target=/data alpine sh -c \
               'mkdir /www; ln -s /data/page /run/secrets/password /settings /www; exec httpd -f -p 80 -h /www'",
        ask: "docker service ls --format {{.Name}}={{.Replicas}}",
        answer: "pages=1/1",
        ..SAVED
    },
    Content {
        since: FIRST_WITH_BACKUPS,
        make: "docker service create -d --no-resolve-image --name nightly --mode replicated-job --label 'bramble.schedule=0 3 * * *' alpine true",
        ask: "docker service inspect --format {{.Spec.Labels}} nightly",
        answer: "0 3 * * *",
        ..SAVED
    },
    Content {
        since: FIRST_WITH_APPS,
        make: "docker service create -d --no-resolve-image --name range --publish 9000-9099:9000-9099 --label bramble.route=range:80 nginx:1.10",
        ask: "curl --silent --insecure --noproxy '*' --resolve range.local:443:10.9.0.11 https://range.local/ && \
              docker service ls --filter name=range --format {{.Ports}}",
        answer: "9000-9099",
        ..SAVED
    },
    Content {
        since: FIRST_WITH_APPS,
        make: "echo 'services: { web: { image: \"nginx:1.10\", environment: { PASSWORD: $PASSWORD }, deploy: { replicas: 0 } } }' >notes.yaml; \
               bramble app deploy notes --file notes.yaml --env PASSWORD=hunter2",
        ask: "bramble app show notes --file",
        answer: "nginx:1.10",
        ..SAVED
    },
    Content {
        since: FIRST_WITH_WHOLE_APPS,
        make: "bramble app stop notes",
        ask: "bramble app ls | grep notes",
        answer: "stopped",
        ..SAVED
    },
    Content {
        since: FIRST_WITH_CLAIMS,
        make: "docker service update -d --label-add bramble.sleep=24h range",
        ask: "docker service inspect --format {{.Spec.Labels}} range",
        answer: "bramble.sleep:24h",
        ..SAVED
    },
    Content {
        since: FIRST_WITH_CLAIMS,
        make: "bramble swarm settings household=notes",
        ask: "bramble swarm settings | grep household",
        answer: "notes",
        ..SAVED
    },
    Content {
        since: FIRST_WITH_CLAIMS,
        make: "mkdir -p shelf/apps; echo 'services: { web: { image: \"nginx:1.10\" } }' >shelf/apps/wiki.yaml; \
               touch shelf/apps/wiki.toml; tar czf shelf/apps.tar.gz -C shelf apps; busybox httpd -p 8099 -h shelf; \
               bramble store add family http://10.9.0.11:8099/apps.tar.gz",
        ask: "bramble store ls",
        answer: "family",
        ..SAVED
    },
    Content {
        since: FIRST_WITH_CLAIMS,
        make: "bramble app deploy gone --file notes.yaml --env PASSWORD=hunter2; bramble app rm gone --yes",
        ask: "bramble operation ls | grep gone",
        answer: "done",
        is_saved: false,
    },
    // The target stays although its test fails. The image's name is stored too, but can't be shown without containerd's files.
    Content {
        since: FIRST_WITH_APPS,
        make: "bramble alert add webhook http://10.9.0.1:9/hook || true; tar c notes.yaml | docker import - mine:1",
        ask: "bramble alert",
        answer: "10.9.0.1",
        ..SAVED
    },
    Content {
        since: FIRST_WITH_APPS,
        make: "bramble address set 10.9.0.50",
        ask: "bramble address",
        answer: "10.9.0.50",
        ..SAVED
    },
    // At midnight: a scheduled backup on the day of the recording would replace the recorded one.
    Content {
        since: FIRST_WITH_BACKUPS,
        make: "bramble backup init /run/usb/backups; bramble backup key | grep -oE '\\w+(-\\w+){6}' >/run/usb/key; \
               bramble backup --schedule 00:00 --keep 14; bramble backup",
        ask: "bramble backup ls",
        answer: "00:00",
        ..SAVED
    },
    Content {
        since: FIRST_WITH_WHOLE_APPS,
        make: "bramble restore --app pages --yes",
        ask: "bramble operation ls | grep 'restore the data of pages'",
        answer: "done",
        is_saved: false,
    },
    Content {
        make: "docker run --rm --volume data:/data alpine sh -c 'printf recorded >/data/page; sync'",
        ask: "docker run --rm --volume data:/data alpine cat /data/page",
        answer: PAGE,
        is_saved: false,
        ..SAVED
    },
];

/// The contents of a release's cluster.
pub fn contents_of(release: usize) -> impl Iterator<Item = &'static Content> {
    CONTENTS.iter().filter(move |content| content.since <= release)
}
