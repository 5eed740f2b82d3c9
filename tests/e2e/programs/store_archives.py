"""Writes the archives of made-up app stores, good and bad, into the folder that the first argument names."""

import io
import json
import pathlib
import sys
import tarfile
import zipfile

FOLDER = pathlib.Path(sys.argv[1])
ICON = '<svg xmlns="http://www.w3.org/2000/svg" width="48" height="48"><rect width="48" height="48" fill="teal"/>{}</svg>'
SCRIPT = "<script>top.hasRun = true</script>"
# The board's filter lets this icon pass, so the page has to render it harmless.
ACTIVE_ICON = ICON.format('<image href="http://10.9.0.1/pixel" onerror="top.hasRun = true"/>')
COMPOSE = "services:\n  web:\n    image: whoami\n"
DIARY = """name: diary
services:
  web:
    image: nginx:1.10
    command: []
    network_mode: bridge
    environment: {PUID: $PUID, TZ: $TZ, PASSWORD: same-for-all}
    ports: [{target: 80, published: "8100", protocol: tcp}]
    volumes: [{type: bind, source: /DATA/AppData/$AppID/pages, target: /pages}]
    depends_on: {setup: {condition: service_completed_successfully}}
  setup:
    image: nginx:1.10
    entrypoint: [touch, /pages/prepared]
    volumes: [{type: bind, source: /DATA/AppData/$AppID/pages, target: /pages}]
x-casaos:
  main: web
  port_map: "8100"
  architectures: [amd64, arm64]
  icon: http://10.9.0.1/diary.png
  title: {en_US: Dear Diary}
  tagline: {en_US: A page for each day}
  description: {en_US: Remembers the weather.}
"""


def app(name, compose=COMPOSE, icon=ICON.format(""), **about):
    """The files of an app in Bramble's format."""
    description = "".join(f"{key} = {json.dumps(value)}\n" for key, value in about.items())
    return {f"apps/{name}.yaml": compose, f"apps/{name}.toml": description, f"apps/{name}.svg": icon}


def write(name, files):
    if name.endswith(".zip"):
        with zipfile.ZipFile(FOLDER / name, "w", zipfile.ZIP_DEFLATED) as archive:
            for path, content in files.items():
                archive.writestr(path, content)
        return
    with tarfile.open(FOLDER / name, "w:gz") as archive:
        for path, text in files.items():
            member = tarfile.TarInfo(path)
            member.size = len(text.encode())
            archive.addfile(member, io.BytesIO(text.encode()))


def numbered(count, padding):
    files = {}
    for number in range(count):
        compose, icon = f"{COMPOSE}# {padding}\n", ICON.format(f"<desc>{padding}</desc>")
        files |= app(f"tool-{number:04}", compose, icon, summary=f"Counts to {number}", description=padding)
    return files


write(
    "casa.zip",
    {
        "main/Apps/Diary/docker-compose.yml": DIARY,
        "main/Apps/Diary/icon.svg": ICON.format(""),
        "main/Apps/Mainframe/docker-compose.yml": COMPOSE + "x-casaos: {architectures: [s390x]}\n",
        "main/Apps/Torn/docker-compose.yml": "services: [",
    },
)
write(
    "club.tar.gz",
    app("loud", icon=ACTIVE_ICON, title=SCRIPT, summary="\x1b[2J" + SCRIPT, description=SCRIPT, docs="javascript:top.hasRun=true")
    | app("scripted", icon=ICON.format(SCRIPT))
    | app("greedy", COMPOSE + "    volumes: ['/:/board:ro']\n")
    | app("nosy", COMPOSE + f"    env_file: {FOLDER}/private.env\n"),
)
(FOLDER / "private.env").write_text("DIARY=kept-private\n")
# 24 MB in all: a daemon that kept the apps in memory would exceed its limit.
write("large.zip", numbered(1000, "word " * 1600))
write("endless.zip", numbered(5001, ""))
write("nested.zip", {"inner.zip": (FOLDER / "casa.zip").read_bytes()})
write("climbing.zip", app("fine") | {"../escaped.yaml": COMPOSE})
write("absolute.tar.gz", app("fine") | {f"{FOLDER}/escaped.yaml": COMPOSE})
(FOLDER / "page.html").write_text("<!doctype html><title>Sign in</title>")
