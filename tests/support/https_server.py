"""An HTTPS server of a story, see serve_https in tests/e2e/lib/lib.sh. Its certificate and key have the script's name, in the script's folder."""

import http.server
import json
import ssl
import sys


class Handler(http.server.BaseHTTPRequestHandler):
    def answer_json(self, code, content):
        body = json.dumps(content).encode()
        self.send_response(code)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


def serve(handler, clients=None):
    """Serves until it is killed. clients: the authority that has to have signed a client's certificate."""
    script, address, port, port_file = sys.argv
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(script.removesuffix(".py") + ".crt", script.removesuffix(".py") + ".key")
    if clients is not None:
        context.load_verify_locations(clients)
        context.verify_mode = ssl.CERT_REQUIRED
    server = http.server.ThreadingHTTPServer((address, int(port)), handler)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    with open(port_file, "w") as f:
        f.write(str(server.server_port))
    server.serve_forever()
