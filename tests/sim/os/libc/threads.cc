// The life of threads, their names and their private data. A pthread_t is the id of a Thread.

#include <cstring>

#include <pthread.h>
#include <unistd.h>

#include "sim/os/libc/interpose.h"

// The C++ runtime registers the destructors of thread_local variables here. No header declares it.
extern "C" int __cxa_thread_atexit_impl(void (*destructor)(void*), void* object, void* library);

namespace penumbra::sim::libc {

namespace {
constexpr std::size_t kLongestName = 15;
}

extern "C" {

int pthread_create(pthread_t* id, const pthread_attr_t* attributes, void* (*body)(void*), void* argument) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(pthread_create)(id, attributes, body, argument);
    const Thread& parent = system->thread();
    Thread& child = system->start_thread(*parent.program, parent.name,
                                         [system, body, argument] { system->thread().result = body(argument); });
    child.blocked_signals = parent.blocked_signals;
    *id = static_cast<pthread_t>(child.id);
    system->scheduler().maybe_preempt();
    return 0;
}

int pthread_join(pthread_t id, void** result) {
    auto* system = Kernel::running();
    if (!system) return REAL(pthread_join)(id, result);
    Thread* const thread = system->scheduler().find(id);
    if (!thread) return ESRCH;
    if (thread == &system->thread()) return EDEADLK;
    while (thread->state != Thread::State::ended)
        system->scheduler().wait(thread->joiners, kNever, "the end of a thread");
    if (result) *result = thread->result;
    return 0;
}

int pthread_detach(pthread_t id) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(pthread_detach)(id);
    return system->scheduler().find(id) ? 0 : ESRCH;
}

pthread_t pthread_self() noexcept {
    const auto* system = Kernel::running();
    return system ? static_cast<pthread_t>(system->thread().id) : REAL(pthread_self)();
}

pid_t gettid() noexcept {
    const auto* system = Kernel::running();
    return system ? system->thread().id : REAL(gettid)();
}

int pthread_setname_np(pthread_t id, const char* name) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(pthread_setname_np)(id, name);
    Thread* const thread = system->scheduler().find(id);
    if (!thread) return ESRCH;
    if (std::strlen(name) > kLongestName) return ERANGE;
    thread->name = name;
    return 0;
}

int pthread_getname_np(pthread_t id, char* name, std::size_t size) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(pthread_getname_np)(id, name, size);
    const Thread* const thread = system->scheduler().find(id);
    if (!thread) return ESRCH;
    if (size <= thread->name.size()) return ERANGE;
    std::memcpy(name, thread->name.c_str(), thread->name.size() + 1);
    return 0;
}

void* pthread_getspecific(pthread_key_t key) noexcept {
    const auto* system = Kernel::running();
    return system ? system->thread().specifics[key] : REAL(pthread_getspecific)(key);
}

int pthread_setspecific(pthread_key_t key, const void* value) noexcept {
    const auto* system = Kernel::running();
    if (!system) return REAL(pthread_setspecific)(key, value);
    system->thread().specifics[key] = const_cast<void*>(value);
    return 0;
}

int __cxa_thread_atexit_impl(void (*destructor)(void*), void* object, void* library) {
    const auto* system = Kernel::running();
    if (!system) return REAL(__cxa_thread_atexit_impl)(destructor, object, library);
    system->thread().destructors.emplace_back([destructor, object] { destructor(object); });
    return 0;
}

}  // extern "C"

}  // namespace penumbra::sim::libc
