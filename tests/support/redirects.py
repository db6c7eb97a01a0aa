"""Servers on 127.0.0.1 that redirect twice and then ask for a login. Ports 80 and 81 have HTTP, 443 and 5000 HTTPS.

redirects.py DIRECTORY

DIRECTORY has server.pem, and the two Locations as the files 0 and 1. A request for /v2/a begins again. The file `log`
gets a letter for each request: h at the first one's origin and o at another, in upper case if it had the word "secret".
As proxies, they refuse every tunnel with 407.
"""

import http.server
import pathlib
import ssl
import sys
import threading

directory = pathlib.Path(sys.argv[1])
origins = []


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/v2/a":
            origins.clear()
        origins.append((self.headers["Host"].split(":")[0].lower(), self.server.server_port))
        form = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        letter = "h" if origins[-1] == origins[0] else "o"
        with open(directory / "log", "a") as log:
            log.write(letter.upper() if b"secret" in form + bytes(self.headers) else letter)

        if len(origins) <= 2:
            head = b"307 Moved\r\nLocation: " + (directory / str(len(origins) - 1)).read_bytes()
        else:
            head = b"401 No\r\nwww-authenticate: Bearer realm=x\r\nwww-authenticate: Basic"
        self.wfile.write(b"HTTP/1.1 " + head + b"\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")

    do_POST = do_GET

    def do_CONNECT(self):
        self.wfile.write(b"HTTP/1.1 407 No\r\nContent-Length: 0\r\n\r\n")


tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
tls.load_cert_chain(directory / "server.pem")
for port in 80, 81, 443, 5000:
    server = http.server.HTTPServer(("127.0.0.1", port), Handler)
    if port > 81:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
print("ready", flush=True)
sys.stdin.read()
