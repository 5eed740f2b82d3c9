"""A public registry's manners in front of the lab's: TLS, tokens, redirects, 250 ms of delay, and trouble on demand.

Arguments: address, port, certificate with key, and a folder. There the file `mode` has a status for all answers, or `slow`; `tag` has the
tag that `moving` stands for. Locations of uploads name the lab's registry, as behind a reverse proxy that hides the client's host.
"""
import http.client, http.server, pathlib, ssl, sys, time

address, port, certificate, folder = sys.argv[1:]
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(certificate)


def setting(name):
    return pathlib.Path(folder, name).read_text()


class Front(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def setup(self):
        time.sleep(0.25)
        self.request = tls.wrap_socket(self.request, server_side=True)
        super().setup()

    def body(self):
        if "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        chunks = []
        while size := int(self.rfile.readline(), 16):
            chunks.append(self.rfile.read(size + 2)[:-2])
        self.rfile.readline()
        return b"".join(chunks)

    def reply(self, status, headers=(), body=b""):
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **dict(headers)}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def answer(self):
        body, mode = self.body(), setting("mode")
        time.sleep(1.5 if mode == "slow" else 0.25)
        if mode.isdigit():
            return self.reply(int(mode), {"Content-Type": "text/html"}, b"<html>Try later</html>")
        if self.path.startswith("/token"):
            return self.reply(200, body=b'{"token":"T"}')
        if self.headers.get("Authorization") != "Bearer T":
            return self.reply(401, {"WWW-Authenticate": f'Bearer realm="https://{self.headers["Host"]}/token"'})
        if self.command == "GET" and self.path.startswith("/v2/") and "/blobs/" in self.path:
            return self.reply(307, {"Location": "/cdn" + self.path})
        path = self.path.removeprefix("/cdn").replace("/manifests/moving", "/manifests/" + setting("tag"))
        headers = {name: self.headers[name] for name in ("Accept", "Content-Type") if name in self.headers}
        registry = http.client.HTTPConnection("10.9.0.1", 5000, timeout=30)
        registry.request(self.command, path, body, headers)
        answer = registry.getresponse()
        names = ("Content-Length", "Content-Type", "Docker-Content-Digest", "Location")
        self.reply(answer.status, {name: answer.headers[name] for name in names if name in answer.headers}, answer.read())

    do_GET = do_HEAD = do_POST = do_PATCH = do_PUT = do_DELETE = answer


server = http.server.ThreadingHTTPServer((address, int(port)), Front)
print("listening", flush=True)
server.serve_forever()
