"""Finds the product's safety lines by patterns, and puts a switch before each. search.py uses it."""

import collections
import re
import typing
import zlib

PRODUCT = r"(common|raftstore|apiserver|controllers|scheduler|nodeagent|netproxy|tools/(keelson|rsctl))/.*\.c"
SLOTS = 65536  # as in switch.c

STRING = r'"(?:[^"\\\n]|\\.)*"'
CHARACTER = r"'(?:[^'\\\n]|\\.)+'"
VALUE = r"(?P<site>[^,;}]+)"


def parentheses(depth: int) -> str:
    inner = f"|{parentheses(depth - 1)}" if depth > 0 else ""
    return rf"""\((?:[^()"']|{STRING}|{CHARACTER}{inner})*\)"""


def call(names: str, arguments: str = "") -> str:
    """`arguments` must match from the first argument on."""
    return rf"\b(?P<site>(?:{names})(?=\({arguments}){parentheses(6)})"


class Pattern(typing.NamedTuple):
    expression: str  # its group `site` is the C expression to replace
    fault: str  # the replacement, which may refer to groups
    files: str = ""  # matches the beginning of the path


API_CLIENTS = "(?!apiserver/(?!cluster/)|nodeagent/(cri/|node/manifest|worker/events))"
PATTERNS = {
    "sync": [
        Pattern(call("fsync|fdatasync|syncfs"), "0", "(?!tools/keelson/doctor/)"),  # which only measures a disk
        Pattern(call("(file|directory|blob_names)_sync|file_sync_parent|host_sync_(directory|filesystem)"), "0"),
        Pattern(call("host_run", r'[^;]*"sync",'), "0", "tools/"),
        Pattern(call("settle"), "0", "common/uv/uv_disk"),
        Pattern(r"\b(?P<site>file_write_durably)\b", "file_write"),
        Pattern(r"\b(?P<site>O_DSYNC)\b", "0"),
        Pattern(r", (?P<site>FILE_DURABLE)(,|\)|};)", "FILE_WRITE_SOON"),
        Pattern(rf"(\.|job->)sync = (?!\(struct ){VALUE}", "false"),
    ],
    "precondition": [
        Pattern(
            call("json_set_str(ing)?", r'[^;]*(meta|metadata|conditions)("\))?,\s+"(resourceVersion|uid)",'),
            "(void)0",
            API_CLIENTS,
        ),
        Pattern(
            r'(?P<site>(?P<a>"\{\S*\\")resourceVersion(?P<b>\\"\S*"( PRI\w+ \S*")?))',
            r"\g<a>selfLink\g<b>",
            API_CLIENTS,
        ),
        Pattern(r'(?P<site>(?P<a>"\S*\\"op\\":\\")test(?P<b>\S*"))', r"\g<a>add\g<b>"),
        Pattern(
            r"struct kube_deletion \w+ = (?P<site>\{(?P<members>[^;]*\.uid =[^}]*?),?\s*\});",
            r'(struct kube_deletion){\g<members>, .uid = NULL, .version = NULL, .exception = ""}',
        ),
        Pattern(
            r"api_delete\([^,]+, [^,]+, (?P<site>[^,{]+(\{[^}]*\})?),",
            '(struct api_deletion){.exception = ""}',
        ),
        Pattern(call("json_set", r'[^;]*"metadata"\), precondition,'), "(void)0", "tools/"),
        Pattern(call("txn_compare|compare", r"\s*t,"), "(void)0", "apiserver/write/"),
        Pattern(rf"\.compare_count = {VALUE}", "0", "apiserver/|tools/"),
        Pattern(call(r"\w+_preconditions"), "0", "apiserver/"),
        Pattern("return " + call("failure_conflict(_with)?"), "0"),
    ],
    "permission": [
        Pattern(call(r"authorizer_(allows|may_read)|(rbac|rbac_rule|security|listener|image_access)_allows"), "true"),
        Pattern(call(r"(list_)?allows|may_anyway"), "true", "apiserver/auth/"),
        Pattern(call(r"may(_get|_list|_list_all|_delete|_for_signer)?"), "true", "apiserver/"),
        Pattern(call(r"(write_)?authorize(_\w+)?|(\w+_rights|escalation|owners|signers)_check"), "0"),
        Pattern(call(r"node_restriction_\w+"), "0"),
        Pattern(r"(return|[?:=])\s+" + call("(request|admission)_forbid"), "0"),
        Pattern(r"(return|[?:=])\s+" + call("err_set", r"\w+, ERR_(FORBIDDEN|UNAUTHORIZED)"), "0", "(?!tools/)"),
        Pattern(call(r"caller_(may|root)|roles_allow(_txn)?|may_(any|change|write)"), "true", "raftstore/"),
        Pattern(call(r"auth_allow\w*|caller_(is_root|reads\w*)"), "0", "raftstore/"),
        Pattern(call("allow_op"), "true", "raftstore/server/"),
        Pattern(call("allow_op"), "0", "raftstore/state/"),
        Pattern(r"caller_admits\w*\(c, id, (?P<site>ROLE[^)]+)", "0"),
        Pattern(call("grants_allow|image_access_allows_layer"), "true"),
        Pattern(call("is_privileged"), "true", "nodeagent/server/"),
        Pattern("granted = " + call("json_bool_at"), "true", "nodeagent/server/"),
        Pattern(call("changes_static_pods"), "false"),
    ],
}

# Functions that match a pattern, but guard nothing.
IGNORED = {
    "controllers/framework/plan.c:plan_about",  # describes the object of an Event
    "nodeagent/server/server_auth.c:cache_put",  # chooses how long to cache a verdict
    "tools/keelson/cmd/ingress.c:bind_role",  # deletes without a precondition, and names the reason
    "tools/keelson/install/install.c:forget_masters",  # likewise
}

# Sites that no input can reach, and that stay as a second defence.
UNREACHABLE = {
    "apiserver/auth/authn/oidc.c:read_claims:permission2",  # the verified claims were parsed once before
}


class Site(typing.NamedTuple):
    name: str  # FILE:FUNCTION:KINDn, which edits of other functions do not change
    kind: str
    line: int
    span: tuple[int, int]
    text: str
    fault: str
    slot: int


def without_comments(source: str) -> str:
    """Keeps all offsets."""
    return re.sub(rf"(?s)({STRING}|{CHARACTER})|/\*.*?\*/", lambda m: m[1] or " " * len(m[0]), source)


def function_around(code: str, offset: int) -> str | None:
    """None: the offset is in a declaration, or in the head of a definition."""
    heads = list(re.finditer(r"(?m)^\w[^(\n]*?(\w+)\(", code[: code.index("\n", offset)]))
    if not heads or "{" not in code[heads[-1].start() : offset]:
        return None
    return heads[-1][1]


class Finder:
    def __init__(self) -> None:
        self.sites: dict[str, Site] = {}
        self.ordinals: collections.Counter[str] = collections.Counter()
        self.unused = {pattern for patterns in PATTERNS.values() for pattern in patterns}

    def free_slot(self, name: str) -> int:
        """A hash, so that a new site causes no compilation of other files."""
        slot = zlib.crc32(name.encode()) % SLOTS
        while any(site.slot == slot for site in self.sites.values()):
            slot = (slot + 1) % SLOTS
        return slot

    def find(self, path: str, source: str) -> typing.Iterator[Site]:
        code = without_comments(source)
        patterns = [(kind, p) for kind in PATTERNS for p in PATTERNS[kind] if re.match(p.files, path)]
        matches = [(m, kind, p) for kind, p in patterns for m in re.finditer(p.expression, code)]

        for match, kind, pattern in sorted(matches, key=lambda found: found[0].start()):
            function = function_around(code, match.start("site"))
            if function is None or f"{path}:{function}" in IGNORED:
                continue

            stem = f"{path}:{function}:{kind}"
            self.ordinals[stem] += 1
            self.unused.discard(pattern)

            name = f"{stem}{self.ordinals[stem]}"
            if name in UNREACHABLE:
                continue

            line = source.count("\n", 0, match.start("site")) + 1
            text, fault = (" ".join(part.split()) for part in (match["site"], match.expand(pattern.fault)))
            self.sites[name] = Site(name, kind, line, match.span("site"), text, fault, self.free_slot(name))
            yield self.sites[name]

    def instrument(self, path: str, source: str) -> str:
        insertions = []
        for site in self.find(path, source):
            cast = site.fault.partition("{")[0] if site.text.startswith("{") else ""  # an initializer has no type
            insertions += [(site.span[0], f"(mutant_is_on({site.slot}) ? {site.fault} : {cast}"), (site.span[1], ")")]
        if not insertions:
            return source

        for offset, text in sorted(insertions, reverse=True):
            source = source[:offset] + text + source[offset:]
        return '#include "tests/mutants/switch.h"\n#line 1\n' + source
