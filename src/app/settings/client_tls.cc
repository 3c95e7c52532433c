#include "app/settings/client_tls.h"

#include "app/settings/bundle.h"

namespace penumbra::app {

TlsVersion tls_version(const std::string& text) {
    return text == "1.3" ? TlsVersion::v1_3 : TlsVersion::v1_2;
}

Result<TlsContextPtr> make_client_tls(const ClientTls& settings, const char* name,
                                      const std::optional<std::filesystem::path>& bundle) {
    TlsOptions options;
    options.name = name;
    options.ca = settings.ca();
    options.certificate = settings.certificate();
    options.key = settings.key();
    options.server_name = settings.server_name();
    options.minimum = tls_version(settings.minimum());
    if (settings.verify() == "ca") options.verify = TlsVerify::ca;
    if (settings.verify() == "none") options.verify = TlsVerify::none;
    if (bundle) {
        TRY(use_bundle(*bundle, options));
    }
    if (!bundle && !settings.is_on()) return TlsContextPtr();
    TRY(auto context, TlsContext::make(TlsRole::client, std::move(options)));
    return context;
}

}  // namespace penumbra::app
