#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <boost/json/object.hpp>

#include "etcd/options.h"
#include "storage/tests/temp_directory.h"

namespace penumbra::etcd::testing {

/// A real etcd of our own (Debian's etcd-server) on free ports of the loopback, until the object goes.
class EtcdServer {
  public:
    /// `arguments`: more for its command line.
    explicit EtcdServer(std::vector<std::string> arguments = {});
    ~EtcdServer();
    EtcdServer(const EtcdServer&) = delete;

    /// One for all tests that do nothing to the server.
    static EtcdServer& shared();

    Options state(const std::string& name) const;
    /// Fails the test when etcd refuses.
    boost::json::object call(std::string_view path, const boost::json::object& request,
                             const std::string& user = "") const;
    void start();
    void kill();
    /// Connections stay, and answers do not come.
    void pause() const;
    void go_on() const;
    /// Writes until etcd is full. Requires a small --quota-backend-bytes.
    void fill() const;
    /// Compacts, defragments and disarms the alarm.
    void make_room() const;
    /// Both restart the server. restore() takes it back to the last snapshot(), revisions included.
    void snapshot();
    void restore();

  private:
    void copy_data(std::string_view from, std::string_view to);

    const storage::testing::TempDirectory directory_;
    const std::vector<std::string> arguments_;
    const int client_port_, peer_port_;
    int process_ = 0;
};

}  // namespace penumbra::etcd::testing
