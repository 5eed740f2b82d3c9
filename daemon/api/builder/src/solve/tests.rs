use super::*;

fn exporter(kind: &str, attrs: &[(&str, &str)]) -> Vec<u8> {
    let attrs = attrs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    let exporter = Exporter {
        r#type: kind.to_owned(),
        attrs: attrs.collect(),
    };
    exporter.encode_to_vec()
}

fn request(exporters: &[Vec<u8>]) -> Bytes {
    let mut request = BytesMut::new();
    put(&mut request, 1, b"ref");
    for one in exporters {
        put(&mut request, EXPORTERS, one);
    }
    put(&mut request, SESSION, b"me");
    put(&mut request, 99, b"new");
    request.freeze()
}

fn exporters(request: &Bytes) -> Vec<(String, String)> {
    let fields = fields(request).unwrap().into_iter();
    let exporters = fields.filter(|field| field.number == EXPORTERS);
    let all = exporters.map(|field| read::<Exporter>(&field.content).unwrap());
    let attrs = |attrs: BTreeMap<String, String>| {
        let attrs: Vec<String> = attrs
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        attrs.join(" ")
    };
    all.map(|one| (one.r#type, attrs(one.attrs))).collect()
}

#[test]
fn an_image_for_the_engine_goes_to_the_session() {
    let moby = exporter(
        "moby",
        &[("name", "a:1,b"), ("unpack", "true"), ("annotation.x", "y")],
    );
    let (changed, kept) = redirect(&request(&[moby])).unwrap();
    let attrs = "annotation.x=y compression=uncompressed tar=false";
    assert_eq!(exporters(&changed), [("oci".to_owned(), attrs.to_owned())]);
    let kept = kept.unwrap();
    assert_eq!(
        (kept.names.join(" "), kept.session.as_str()),
        ("a:1 b".to_owned(), "me")
    );
    let others = fields(&changed).unwrap();
    assert!(
        others
            .iter()
            .any(|field| field.number == 99 && field.content == "new")
    );
}

#[test]
fn a_pushed_image_goes_to_its_registry_as_well() {
    let moby = exporter("moby", &[("name", "r/a"), ("push", "true")]);
    let (changed, kept) = redirect(&request(&[moby])).unwrap();
    let kinds: Vec<String> = exporters(&changed).into_iter().map(|(kind, _)| kind).collect();
    assert_eq!(kinds, ["oci", "image"]);
    assert!(kept.unwrap().is_pushed);
}

#[test]
fn an_image_may_be_loaded_and_pushed() {
    let push = exporter("moby", &[("name", "r/a"), ("push", "true")]);
    let load = exporter("moby", &[("name", "r/a")]);
    let file = exporter("tar", &[]);
    let asked = |all: [&Vec<u8>; 3]| {
        let (changed, kept) = redirect(&request(&all.map(Clone::clone))).unwrap();
        let kept = kept.unwrap();
        assert_eq!((kept.names.join(" ").as_str(), kept.is_pushed), ("r/a", true));
        let given = exporters(&changed).into_iter();
        given
            .map(|(kind, attrs)| format!("{kind} {attrs}"))
            .collect::<Vec<String>>()
    };
    let pushed = "image name=r/a push=true";
    assert_eq!(
        asked([&push, &load, &file]),
        ["oci tar=false", "image ", "tar ", pushed]
    );
    assert_eq!(asked([&load, &file, &push]), ["oci tar=false", "tar ", pushed]);
}

#[test]
fn only_registries_without_tls_are_pushed_to_in_plain_http() {
    let pushed = |name: &str| {
        let image = exporter("image", &[("name", name)]);
        let request = request(&[image, exporter("oci", &[("name", "r/a")])]);
        let changed = push_insecurely(&request, |name| name.starts_with("r/")).unwrap();
        assert_eq!(fields(&changed).unwrap().len(), fields(&request).unwrap().len());
        exporters(&changed)
            .into_iter()
            .map(|(_, attrs)| attrs)
            .collect::<Vec<String>>()
    };
    assert_eq!(
        pushed("r/a,r/b"),
        ["name=r/a,r/b registry.insecure=true", "name=r/a"]
    );
    assert_eq!(pushed("r/a,b"), ["name=r/a,b", "name=r/a"]);
}

#[test]
fn an_older_client_names_one_exporter() {
    let mut old = BytesMut::new();
    put(&mut old, OLD_EXPORTER, b"moby");
    let name = Entry {
        key: "name".to_owned(),
        value: "a".to_owned(),
    };
    put(&mut old, OLD_ATTRS, &name.encode_to_vec());
    let (changed, kept) = redirect(&old.freeze()).unwrap();
    assert_eq!(kept.unwrap().names, ["a"]);
    assert_eq!(fields(&changed).unwrap().len(), 1);
}

#[test]
fn a_client_with_a_policy_is_known_by_its_session() {
    let mut request = BytesMut::from(&request(&[])[..]);
    assert!(!has_policy(&request.clone().freeze()));
    put(&mut request, POLICY_SESSION, b"me");
    assert!(has_policy(&request.freeze()));
}

#[test]
fn other_results_are_buildkits_matter() {
    for others in [
        vec![],
        vec![exporter("local", &[]), exporter("oci", &[("tar", "false")])],
    ] {
        let request = request(&others);
        assert_eq!(redirect(&request).unwrap(), (request.clone(), None));
    }
    let both = request(&[exporter("moby", &[]), exporter("oci", &[("tar", "false")])]);
    assert!(redirect(&both).is_err());
}

#[test]
fn a_name_that_is_none_is_refused_before_anything_is_built() {
    for name in ["Mine:1", "mine:1,a:-", "a@sha256:b"] {
        let refused = redirect(&request(&[exporter("moby", &[("name", name)])])).unwrap_err();
        assert!(refused.message().contains("invalid image name"), "{refused}");
    }
}

#[test]
fn images_for_several_platforms_can_only_be_pushed() {
    let of = |attrs: &[(&str, &str)]| {
        let mut request = BytesMut::from(&request(&[exporter("moby", attrs)])[..]);
        let platforms = Entry {
            key: "platform".to_owned(),
            value: "linux/arm64,linux/arm/v7".to_owned(),
        };
        put(&mut request, OPTIONS, &platforms.encode_to_vec());
        redirect(&request.freeze())
    };
    assert!(of(&[]).unwrap_err().message().contains("--push"));
    assert!(of(&[("push", "true")]).is_ok());
}

#[test]
fn the_answer_tells_the_images_id() {
    let told = [(DIGEST.to_owned(), "sha256:m".to_owned())];
    let answer = SolveResponse {
        exporter_response: told.into(),
    };
    let answer = Bytes::from(answer.encode_to_vec());
    assert_eq!(built(&answer).unwrap(), "sha256:m");
    let kept = |is_pushed| Kept {
        names: ["a:1", "b"].map(str::to_owned).into(),
        session: String::new(),
        is_pushed,
    };
    let named = read::<SolveResponse>(&with_id(&answer, "sha256:i", &kept(false))).unwrap();
    assert_eq!(named.exporter_response[NAMES], "a:1,b");
    assert_eq!(
        built(&with_id(&answer, "sha256:i", &kept(false))).unwrap(),
        "sha256:i"
    );
    assert_eq!(
        built(&with_id(&answer, "sha256:i", &kept(true))).unwrap(),
        "sha256:m"
    );
    assert!(built(&Bytes::new()).is_err());
}
