/* Chooses the package manager by os-release(5), and translates the names of Debian's packages. */
#include "common/base.h"
#include "tools/keelson/process/distribution.h"

#include <stdio.h>

#include "common/text_file.h"
#include "tools/keelson/settings/settings.h"

enum family { DEBIAN, FEDORA, SUSE, ARCH, FAMILIES };

static const struct {
    const char *ids, *command;
} families[FAMILIES] = {
    [DEBIAN] = {"debian ubuntu", "apt install"},
    [FEDORA] = {"fedora rhel centos", "dnf install"},
    [SUSE] = {"suse opensuse sles", "zypper install"},
    [ARCH] = {"arch", "pacman -S"},
};

/* Only the packages whose names differ. */
static const char *const package_names[][FAMILIES] = {
    {"iproute2", "iproute", "iproute2", "iproute2"},
    {"procps", "procps-ng", "procps", "procps-ng"},
    {"containernetworking-plugins", "containernetworking-plugins", "cni-plugins", "cni-plugins"},
    {"dnsmasq-base", "dnsmasq", "dnsmasq", "dnsmasq"},
};

static struct slice value_of(struct slice os_release, const char *key)
{
    while (os_release.size > 0) {
        struct slice value = slice_trim(slice_cut(&os_release, '\n'));
        if (!slice_is(slice_cut(&value, '='), key))
            continue;
        const bool is_quoted = value.size >= 2 && (value.data[0] == '"' || value.data[0] == '\'');
        return is_quoted ? slice_of(value.data + 1, value.size - 2) : value;
    }
    return SLICE("");
}

/* FAMILIES: none of the IDs is known. */
static enum family family_of(struct slice ids)
{
    while (ids.size > 0) {
        const struct slice id = slice_cut(&ids, ' ');
        for (enum family f = DEBIAN; f < FAMILIES; f++)
            if (list_has(families[f].ids, id))
                return f;
    }
    return FAMILIES;
}

const char *install_advice_for(struct slice os_release, const char *package, char ret[INSTALL_ADVICE_MAX])
{
    enum family f = family_of(value_of(os_release, "ID"));
    if (f == FAMILIES)
        f = family_of(value_of(os_release, "ID_LIKE"));
    for (size_t i = 0; f != FAMILIES && i < ARRAY_LEN(package_names); i++)
        if (strcmp(package_names[i][DEBIAN], package) == 0)
            package = package_names[i][f];
    (void)snprintf(ret, INSTALL_ADVICE_MAX, "%s %s",
                   f == FAMILIES ? "install the package that Debian calls" : families[f].command, package); /* fits */
    return ret;
}

const char *install_advice(const char *package, char ret[INSTALL_ADVICE_MAX])
{
    SCOPED(buf_release) struct buf text = {0};
    if (text_file_read("/etc/os-release", &text, NULL) != 0)
        (void)text_file_read("/usr/lib/os-release", &text, NULL); /* without either, the advice names no command */
    (void)install_advice_for(buf_slice(&text), package, ret);
    return ret;
}

bool selinux_is_enforcing(void)
{
    SCOPED(buf_release) struct buf text = {0};
    return text_file_read("/sys/fs/selinux/enforce", &text, NULL) == 0 && text.size > 0 && text.data[0] == '1';
}
