//! Compiles the protos (needs `protoc`, which `cargo lab setup` installs).

fn main() -> std::io::Result<()> {
    let protos = ["proto/control.proto"];
    for proto in protos {
        println!("cargo:rerun-if-changed={proto}");
    }
    tonic_prost_build::configure()
        .build_server(false)
        .btree_map(".")
        .compile_protos(&protos, &["proto"])
}
