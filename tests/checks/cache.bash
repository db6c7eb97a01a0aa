# Remembers which checks have passed, by the keys of passed.py, for suite.bash and tools/lint.sh. TEST_CACHE=0 turns it
# off. A key counts only if it is the same before and after the check, because files may be edited meanwhile.
passed=$PWD/build/passed

# The last three variables name files that no key covers.
uses_cache() { [ "${TEST_CACHE:-1}" != 0 ] && [ -z "${KEELSON_API_FACTS:-}${RULE_ROWS:-}${JEPSEN_HISTORIES:-}" ]; }

has_passed() { [ -f "$passed/$1" ]; } # key

record_passes() { # lines of "KEY NAME" from before the checks, and from after them
    mkdir -p "$passed" && find "$passed" -type f -mtime +14 -delete
    grep -xFf <(echo "$1") <<<"$2" | cut -d' ' -f1 | (cd "$passed" && xargs -r touch)
}
