"""A web app whose service worker answers from its cache, and whose API has the name api.DOMAIN."""

import http.server

PAGE = """<!doctype html><title>Notes</title><link rel="manifest" href="/manifest.json"><body><script>
navigator.serviceWorker.register('/worker.js');
fetch(location.origin.replace('app.', 'api.') + '/notes', { method: 'PUT', credentials: 'include' })
    .then(response => response.text(), () => 'no answer')
    .then(text => document.body.append('The API: ' + text));
</script>"""
WORKER = """
oninstall = event => event.waitUntil(caches.open('app').then(cache => cache.add('/')).then(() => skipWaiting()));
onactivate = event => event.waitUntil(clients.claim());
onfetch = event => {
    const { pathname } = new URL(event.request.url);
    if (pathname === '/') event.respondWith(caches.match('/'));
    if (pathname === '/who') event.respondWith(new Response('the worker'));
};"""
FILES = {
    "/": ("text/html", PAGE),
    "/worker.js": ("text/javascript", WORKER),
    "/manifest.json": ("application/json", '{"name": "Notes", "start_url": "/"}'),
}


class App(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        kind, body = FILES.get(self.path, ("text/plain", "saved"))
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.send_header("Access-Control-Allow-Origin", self.headers["Origin"] or "null")
        self.send_header("Access-Control-Allow-Credentials", "true")
        self.send_header("Access-Control-Allow-Methods", "PUT")
        self.end_headers()
        self.wfile.write(body.encode())

    do_PUT = do_OPTIONS = do_GET


if __name__ == "__main__":
    http.server.ThreadingHTTPServer(("", 80), App).serve_forever()
