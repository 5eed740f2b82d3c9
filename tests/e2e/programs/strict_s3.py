"""An S3 server on loopback that refuses what Amazon refuses. Its objects are in memory.

Usage: strict_s3.py PORT SECRET

It has the bucket `backups` in eu-central-1, with Object Lock's rule for checksums. Both access keys have the same secret:
`owner` may do everything, and `appender` may not delete.
"""

import base64
import calendar
import hashlib
import hmac
import re
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, quote, unquote, urlsplit
from xml.sax.saxutils import escape

PORT, SECRET = int(sys.argv[1]), sys.argv[2]
BUCKET, REGION = "backups", "eu-central-1"
ALGORITHM = "AWS4-HMAC-SHA256"
MAX_SKEW, MAX_EXPIRES = 15 * 60, 7 * 24 * 3600
# Amazon may return fewer keys than were asked for.
PAGE = 3
# Tokens are opaque, and have characters that need escaping.
TOKEN = "1+/="
objects = {}


def elements(**fields):
    return "".join(f"<{name}>{escape(str(value))}</{name}>" for name, value in fields.items())


class Refusal(Exception):
    def __init__(self, status, code, message, **more):
        self.status = status
        self.body = f"<Error>{elements(Code=code, Message=message, **more)}</Error>".encode()


def sign(date, scope, canonical):
    text = "\n".join([ALGORITHM, date, scope, hashlib.sha256(canonical.encode()).hexdigest()])
    key = f"AWS4{SECRET}".encode()
    for part in [*scope.split("/"), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def listing(query):
    token = query.get("continuation-token", TOKEN)
    if not token.startswith(TOKEN):
        raise Refusal(400, "InvalidArgument", "The continuation token provided is incorrect")
    prefix, after = query.get("prefix", ""), token.removeprefix(TOKEN)
    found = sorted((key, len(body)) for key, body in objects.copy().items() if key.startswith(prefix) and key > after)
    text = "".join(f"<Contents>{elements(Key=key, Size=size)}</Contents>" for key, size in found[:PAGE])
    if len(found) > PAGE:
        text += elements(IsTruncated="true", NextContinuationToken=TOKEN + found[PAGE - 1][0])
    else:
        text += elements(IsTruncated="false")
    return f'<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{text}</ListBucketResult>'.encode()


class S3(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def authenticate(self, path, query):
        """Verifies Signature Version 4, in the query or in the header. Returns the access key."""
        if query.get("X-Amz-Algorithm") == ALGORITHM:
            fields = {name.removeprefix("X-Amz-"): value for name, value in query.items()}
            date, expires = fields["Date"], int(fields["Expires"])
            payload, malformed = "UNSIGNED-PAYLOAD", "AuthorizationQueryParametersError"
            if "Authorization" in self.headers:
                raise Refusal(400, "InvalidArgument", "Only one auth mechanism allowed")
        elif self.headers.get("Authorization", "").startswith(ALGORITHM):
            fields = dict(re.findall(r"(\w+)=([^, ]+)", self.headers["Authorization"]))
            date, expires = self.headers["X-Amz-Date"], MAX_SKEW
            payload, malformed = self.headers["X-Amz-Content-Sha256"], "AuthorizationHeaderMalformed"
        else:
            raise Refusal(403, "AccessDenied", "Access Denied")
        user, scope = fields["Credential"].split("/", 1)
        if scope != f"{date[:8]}/{REGION}/s3/aws4_request":
            raise Refusal(400, malformed, f"The scope {scope} is wrong; expecting '{REGION}'", Region=REGION)
        if not 0 < expires <= MAX_EXPIRES:
            raise Refusal(400, malformed, "X-Amz-Expires must be less than a week")
        if not -MAX_SKEW <= time.time() - calendar.timegm(time.strptime(date, "%Y%m%dT%H%M%SZ")) <= expires:
            raise Refusal(403, "AccessDenied", "Request has expired, or is not valid yet")
        if user not in ("owner", "appender"):
            raise Refusal(403, "InvalidAccessKeyId", "The access key does not exist in our records")
        signed = sorted(fields["SignedHeaders"].split(";"))
        for name in map(str.lower, self.headers):
            if (name in ("host", "content-md5") or name.startswith("x-amz-")) and name not in signed:
                raise Refusal(403, "AccessDenied", f"The header {name} was not signed", HeadersNotSigned=name)
        pairs = sorted((quote(name, ""), quote(value, "")) for name, value in query.items() if name != "X-Amz-Signature")
        headers = "".join(f"{name}:{' '.join(self.headers.get(name, '').split())}\n" for name in signed)
        canonical = [self.command, quote(path), "&".join(map("=".join, pairs)), headers, ";".join(signed), payload]
        if fields["Signature"] != sign(date, scope, "\n".join(canonical)):
            raise Refusal(403, "SignatureDoesNotMatch", "The calculated signature does not match")
        return user

    def put(self, key, body):
        if "Content-Length" not in self.headers:
            raise Refusal(411, "MissingContentLength", "You must provide the Content-Length HTTP header")
        if "Content-MD5" not in self.headers:
            raise Refusal(400, "InvalidRequest", "Content-MD5 is required with Object Lock")
        if self.headers["Content-MD5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
            raise Refusal(400, "BadDigest", "The Content-MD5 did not match the content")
        objects[key] = body
        return 200, b"", {}

    def get(self, key):
        body = objects.get(key)
        if body is None:
            raise Refusal(404, "NoSuchKey", "The specified key does not exist")
        headers = {"Last-Modified": self.date_time_string(0)}
        # Amazon ignores a header with several ranges.
        part = re.fullmatch(r"bytes=(\d+)-(\d*)", self.headers.get("Range", ""))
        if not part:
            return 200, body, headers
        first, last = int(part[1]), min(int(part[2] or len(body)), len(body) - 1)
        if first > last:
            raise Refusal(416, "InvalidRange", "The requested range is not satisfiable")
        return 206, body[first : last + 1], headers | {"Content-Range": f"bytes {first}-{last}/{len(body)}"}

    def answer(self):
        if "Transfer-Encoding" in self.headers:
            self.close_connection = True
            raise Refusal(501, "NotImplemented", "Transfer-Encoding is not implemented")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        url = urlsplit(self.path)
        path, query = unquote(url.path), dict(parse_qsl(url.query, keep_blank_values=True))
        user = self.authenticate(path, query)
        bucket, _, key = path[1:].partition("/")
        if bucket != BUCKET:
            raise Refusal(404, "NoSuchBucket", "The specified bucket does not exist")
        if self.command == "PUT":
            return self.put(key, body)
        if self.command == "DELETE":
            if user != "owner":
                raise Refusal(403, "AccessDenied", f"User {user} is not authorized to perform s3:DeleteObject")
            objects.pop(key, None)
            return 204, b"", {}
        return (200, listing(query), {}) if query.get("list-type") == "2" else self.get(key)

    def serve(self):
        try:
            status, body, headers = self.answer()
        except Refusal as refusal:
            status, body, headers = refusal.status, refusal.body, {}
        self.send_response(status)
        for name, value in (headers | {"Content-Length": len(body)}).items():
            self.send_header(name, str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_DELETE = serve


class Server(ThreadingHTTPServer):
    request_queue_size = 64


Server(("127.0.0.1", PORT), S3).serve_forever()
