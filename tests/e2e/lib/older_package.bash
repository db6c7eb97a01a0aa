# The package with the programs, units and scripts of release 1.2.0.
# The programs of keelson chaos stay the current ones.
package_of_release() { # directory of its programs, the current package, the file to write
    local commit=306c47e3 tree=$work/release units=$work/release/usr/lib/systemd/system script
    dpkg-deb -R "$2" "$tree" && cp "$1"/* "$tree/usr/lib/keelson/" && rm -r "${units:?}"/* &&
        rm -r "$tree"/usr/lib/keelson/{haproxy,nodeagent-pull,nodeagent-shim,libsodium.so.*,libmsgpack*} &&
        git archive "$commit:tools/systemd" | tar -x -C "$units" --exclude '*.sysusers' &&
        sed -i 's|@BIN@|/usr/bin|' "$units"/*.service || fail "the files of 1.2.0"

    for script in postinst prerm postrm; do
        git show "$commit:tools/deb.sh" | sed -n "/$script\" <</,/^SCRIPT/{//!p}" >"$tree/DEBIAN/$script"
    done
    sed -i 's/^Version: .*/Version: 1.2.0/' "$tree/DEBIAN/control"
    dpkg-deb --root-owner-group -Znone --build "$tree" "$3" >/dev/null || fail "the package of 1.2.0"
}
