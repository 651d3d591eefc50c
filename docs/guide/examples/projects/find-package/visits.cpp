// Counts a visit and prints the new count. Usage: visits [ENDPOINTS]
#include <iostream>
#include <kv/kv.h>
#include <memory>
#include <stdexcept>
#include <string>

using Client = std::unique_ptr<kv_client, decltype(&kv_client_close)>;

static void check(int status, const kv_error &error)
{
    if (status < 0) {
        throw std::runtime_error(std::string(kv_status_name(status)) + ": " + error.message);
    }
}

static Client open_client(const char *endpoints)
{
    kv_client_options options{};
    kv_client *client = nullptr;
    kv_error error;

    options.endpoints = endpoints;
    check(kv_client_open(&options, &client, &error), error);
    return Client(client, kv_client_close);
}

int main(int argc, char **argv)
{
    try {
        Client client = open_client(argc > 1 ? argv[1] : "127.0.0.1:4700");
        int64_t count = 0;
        kv_error error;

        check(kv_counter_add(client.get(), kv_bytes_str("visits"), 1, nullptr, &count, &error),
              error);
        std::cout << "visit " << count << "\n";
        return 0;
    } catch (const std::exception &exception) {
        std::cerr << exception.what() << "\n";
        return 1;
    }
}
