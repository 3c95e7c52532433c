#pragma once

#include <cstddef>
#include <vector>

namespace penumbra::sim::kernel {

/// One thread's copy of the executable's thread_local variables. The variables of all threads have the same addresses,
/// so a pointer to one must not reach another thread. Shared libraries keep one set of variables for all threads.
class ThreadStorage {
  public:
    /// Starts with the values of a new thread.
    ThreadStorage();

    void save();
    void load() const;

  private:
    std::byte* live_;
    std::vector<std::byte> copy_;
};

/// The state of a thread that libc and the C++ runtime keep in their own thread_local variables: errno and the
/// exceptions in flight. The constructor takes it away, and the destructor puts it back.
class SuspendedRuntime {
  public:
    SuspendedRuntime();
    ~SuspendedRuntime();
    SuspendedRuntime(const SuspendedRuntime&) = delete;
    SuspendedRuntime& operator=(const SuspendedRuntime&) = delete;

  private:
    /// __cxa_eh_globals of the Itanium C++ ABI, section 2.2.2.
    struct Exceptions {
        void* caught = nullptr;
        unsigned uncaught = 0;
    };
    static Exceptions& live_exceptions();

    int error_;
    Exceptions exceptions_;
};

}  // namespace penumbra::sim::kernel
