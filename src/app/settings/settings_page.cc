#include "app/settings/settings_page.h"

#include "app/settings/settings.h"
#include "config/describe.h"

namespace penumbra::app {

std::string example_file() {
    Settings settings;
    settings.source.set({"10.0.1.1:9042", "10.0.1.2:9042"});
    settings.target.set({"10.0.2.1:9042", "10.0.2.2:9042"});
    settings.listen.set("10.0.0.1:9042");
    settings.state.set("/var/lib/penumbra");
    return "# Settings of `penumbra serve`, as `penumbra config example` writes them. What stands behind # is the "
           "default.\n"
           "# After a change: penumbra config check /etc/penumbra/penumbra.yaml, then systemctl reload penumbra for "
           "what is\n"
           "# live, or systemctl restart penumbra.\n" +
           config::as_yaml(settings.registry);
}

std::string settings_page() {
    const Settings settings;
    return "# Settings\n\n"
           "Each is a flag of `penumbra serve` (`--hold-timeout 2s`) and a key of the file that `--config` names\n"
           "(`hold-timeout: 2s`; `journal: {quota: 1GiB}` is the same as `journal.quota: 1GiB`). Flags win over the\n"
           "environment, and that over the file. `penumbra config check FILE` finds mistakes, `penumbra config show "
           "FILE` says\n"
           "what holds and where it comes from.\n\n"
           "- **Live** settings change with SIGHUP (`systemctl reload penumbra`); the log names those that wait for a "
           "restart.\n"
           "- **Passwords** can stand in a file of their own (`source-password-file: PATH`) or in the environment\n"
           "  (`PENUMBRA_SOURCE_PASSWORD`). Only they are read from there.\n"
           "- A file may be UTF-8 or UTF-16, with the line ends of any system.\n\n"
           "`penumbra config reference` writes this page; a test fails when it is not current.\n" +
           config::as_markdown(settings.registry);
}

}  // namespace penumbra::app
