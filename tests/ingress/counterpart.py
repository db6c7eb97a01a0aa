"""Runs nginx with the directives that ingress-nginx 1.15 would write for the Ingresses here.

The values are those of NewDefault in its config.go, and of nginx.tmpl. Maps stand for its lua_ingress.lua. It also
removes the header Server with a module that Debian's nginx lacks.
"""

import contextlib
import os
import pathlib
import subprocess
from collections.abc import Iterator

from fixture import POD, WORK, apply, certificate, get, ingress, service, until

PROXY, BALANCER = "127.0.0.9", "127.0.0.10"
LOGIN = "http://login.default.svc.cluster.local/auth"

# Name → the annotations of an Ingress, and the directives for them.
SITES = {
    "plain": ({}, ""),
    "large": ({"proxy_body_size": 0}, "client_max_body_size 0;"),
    "streamed": (
        {"proxy_request_buffering": "off", "proxy_body_size": "1g"},
        "proxy_request_buffering off; client_max_body_size 1g;",
    ),
    "rewritten": ({"rewrite_target": "/new/$1?by=rule"}, 'rewrite "(?i)/(.*)" /new/$1?by=rule break;'),
    "login": (
        {"auth_url": LOGIN, "auth_response_headers": "Authorization", "proxy_buffer_size": "32k"},
        """auth_request /_login;
        auth_request_set $cookie $upstream_http_set_cookie; add_header Set-Cookie $cookie;
        auth_request_set $token $upstream_http_authorization; proxy_set_header Authorization $token;
        proxy_buffer_size 32k; proxy_buffers 4 32k;""",
    ),
}

# What is in front → the address and its option, the header with the client, and the scheme, host and port.
FRONTS = {
    "nothing": ("127.0.0.2", "", "X-Unused", "$scheme", "$http_host", "$server_port"),
    "proxy": ("127.0.0.3", "", "X-Forwarded-For", "$their_scheme", "$their_host", "$their_port"),
    "balancer": (
        *("127.0.0.4", "proxy_protocol", "proxy_protocol"),
        *("$balancer_scheme", "$http_host", "$proxy_protocol_server_port"),
    ),
}

COMMON = f"""
    access_log off;
    client_body_temp_path body; proxy_temp_path proxy;
    fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    ssl_certificate site.crt; ssl_certificate_key site.key; ssl_protocols TLSv1.2 TLSv1.3; ssl_buffer_size 4k;
    aio threads; aio_write on; tcp_nopush on; tcp_nodelay on; keepalive_timeout 75s;
    client_header_buffer_size 1k; large_client_header_buffers 4 8k; client_body_buffer_size 8k; client_max_body_size 1m;
    http2_max_concurrent_streams 128; underscores_in_headers off; ignore_invalid_headers on;
    proxy_buffering off; proxy_buffer_size 4k; proxy_buffers 4 4k; proxy_request_buffering on;
    proxy_http_version 1.1; proxy_redirect off; proxy_next_upstream error timeout; proxy_next_upstream_tries 3;
    real_ip_recursive on; set_real_ip_from {PROXY}; set_real_ip_from {BALANCER};
    upstream pod {{ server {POD}:8001; keepalive 320; }}
    map $http_upgrade $connection_upgrade {{ default upgrade; "" ""; }}
    map $http_x_request_id $req_id {{ default $http_x_request_id; "" $request_id; }}
    map $scheme $hsts {{ https "max-age=31536000; includeSubDomains"; }}
    map $http_x_forwarded_proto $their_scheme {{ default $http_x_forwarded_proto; "" $scheme; }}
    map $http_x_forwarded_port $their_port {{ default $http_x_forwarded_port; "" $server_port; }}
    map $http_x_forwarded_host $their_host {{ "~^([^,]+)" $1; default $http_host; }}
    map $proxy_protocol_server_port $balancer_scheme {{ 443 https; default $scheme; }}
"""


def server(site: str, front: str) -> str:
    address, option, client, scheme, host, port = FRONTS[front]
    headers = {
        **dict.fromkeys(["Host", "X-Forwarded-Host"], host),
        **dict.fromkeys(["X-Real-IP", "X-Forwarded-For"], "$remote_addr"),
        **dict.fromkeys(["X-Forwarded-Proto", "X-Forwarded-Scheme", "X-Scheme"], scheme),
        "X-Forwarded-Port": port,
        "Upgrade": "$http_upgrade",
        "Connection": "$connection_upgrade",
        "X-Request-ID": "$req_id",
        "X-Original-Forwarded-For": "$http_x_forwarded_for",
        "X-Original-Forwarded-Host": "$http_x_forwarded_host",
        "Proxy": '""',
    }
    return f"""server {{
        server_name {site}.test; listen {address}:80 {option}; listen {address}:443 ssl http2 {option};
        real_ip_header {client};
        location = /_login {{
            internal; proxy_pass_request_body off; proxy_set_header Content-Length "";
            proxy_buffer_size 32k; proxy_buffers 4 32k; proxy_pass http://{POD}:8004/auth;
        }}
        location / {{
            {" ".join(f"proxy_set_header {name} {value};" for name, value in headers.items())}
            add_header Strict-Transport-Security $hsts always;
            {SITES[site][1]}
            proxy_pass http://pod;
        }}
    }}"""


@contextlib.contextmanager
def both_proxies() -> Iterator[int]:
    """Yields the ID of nginx's only process. The pods must be listening."""
    certificate("site")
    servers = "\n".join(server(site, front) for site in SITES for front in FRONTS)
    main = "user root; daemon off; master_process off; pid nginx.pid; error_log nginx.log; events {}"
    pathlib.Path(WORK, "nginx.conf").write_text(f"{main} http {{ {COMMON} {servers} }}")

    nginx = subprocess.Popen([os.environ["NGINX_PROGRAM"], "-p", WORK, "-e", "nginx.log", "-c", "nginx.conf"])
    try:
        made = [ingress(name, "/(.*)=one" if name == "rewritten" else "/=one", **SITES[name][0]) for name in SITES]
        apply([*service("one", 8001), *service("login", 8004), *made, ingress("last")])
        until("the Ingresses", lambda: get("last.test/").status == 200)
        until("nginx", pathlib.Path(WORK, "nginx.pid").exists)
        yield nginx.pid
    finally:
        nginx.terminate()
        nginx.wait()
