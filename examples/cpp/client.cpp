//  client: a safe client on a plain ZeroMQ socket, as explained in doc/reference/protocol-tutorial.md.
//  Usage: client ENDPOINT[,ENDPOINT...], with a request on each line of its input: OPERATION MAP KEY [VALUE]
//  For authentication, set ZGRID_CURVE=$(zgrid keys show --z85). Debian packages: cppzmq-dev libmsgpack-cxx-dev
//  Build: c++ -std=c++23 -DMSGPACK_NO_BOOST client.cpp -lzmq -o client
//  SPDX-License-Identifier: MPL-2.0
#include <iostream>
#include <msgpack.hpp>
#include <optional>
#include <sstream>
#include <thread>
#include <zmq.hpp>

using namespace std::chrono_literals;
using Text = std::optional<std::string>;
using Fields = std::map<std::string, msgpack::object>;
static double now () { return double (std::chrono::steady_clock::now ().time_since_epoch () / 1.0s); }

class Client {
  public:
    explicit Client (const std::string &list) : endpoints (list) { reconnect (); }

    //  The value is valid until the next request. Every attempt has the same ID, so a write is applied only once.
    std::pair<int, msgpack::object> request (const std::string &op, const Text &map = {}, const Text &key = {},
                                             const Text &value = {}, Fields options = {}) {
        const auto [id, start] = std::pair (++last_id, now ());
        for (bool in_doubt = false; now () - start < 20; reconnect ()) {
            if (!session && op != "HELLO") request ("HELLO").second.as<Fields> ().at ("session").convert (session);
            options["session"] = session ? msgpack::object (std::string_view (*session)) : msgpack::object ();
            options.insert ({ { "ack", msgpack::object (id) }, { "announce", msgpack::object (true) } });
            std::ostringstream body ("ZG\1", std::ios::ate);
            msgpack::pack (body, std::tie (id, op, map, key, value, options));
            const auto [status, result] = attempt (id, zmq::message_t (body.str ()), now () - start);
            if (status < MAYBE || status > SESSION_EXPIRED) return { status, result };
            in_doubt |= status == MAYBE;
            if (status == SESSION_EXPIRED) session.reset ();
            if (status == SESSION_EXPIRED && in_doubt) break; //  A new session would not recognize an earlier attempt.
            std::this_thread::sleep_for (50ms);
        }
        throw std::runtime_error ("the request got no result; if it was a write, it may have been applied");
    }

  private:
    //  Moves to the next member. A new socket has no queued requests or late replies, and retries a rejected key.
    void reconnect () {
        socket = zmq::socket_t (context, zmq::socket_type::dealer);
        socket.set (zmq::sockopt::immediate, true); //  Never queue a request for a member that is not connected.
        socket.set (zmq::sockopt::sndtimeo, 50);
        socket.set (zmq::sockopt::rcvtimeo, 50);
        socket.set (zmq::sockopt::linger, 0);
        std::istringstream keys (std::getenv ("ZGRID_CURVE") ? std::getenv ("ZGRID_CURVE") : "");
        for (std::string option, key; keys >> option >> key;) {
            if (option == "ZMQ_CURVE_SERVERKEY") socket.set (zmq::sockopt::curve_serverkey, key);
            if (option == "ZMQ_CURVE_PUBLICKEY") socket.set (zmq::sockopt::curve_publickey, key);
            if (option == "ZMQ_CURVE_SECRETKEY") socket.set (zmq::sockopt::curve_secretkey, key);
        }
        const std::string endpoint = endpoints.substr (0, endpoints.find (','));
        endpoints = (endpoints + "," + endpoint).substr (endpoint.size () + 1); //  It moves to the end of the list.
        if (zmq_connect (socket.handle (), endpoint.c_str ()) < 0 && errno != EINTR) throw zmq::error_t ();
    }

    //  Sends a request once. Each attempt gets more time. It calls libzmq directly, because cppzmq throws on a signal.
    std::pair<int, msgpack::object> attempt (uint64_t id, zmq::message_t body, double waited) {
        uint64_t size = body.size ();
        for (const auto start = now (); zmq_msg_send (body.handle (), socket.handle (), 0) < 0;)
            if (now () - start > 0.25 + waited / 4) return { TIMEOUT, {} };
        while (true) {
            for (const auto start = now (); zmq_msg_recv (body.handle (), socket.handle (), 0) < 0;)
                if (now () - start > 0.5 + waited + std::min (double (size) / 500'000, 15.0)) return { MAYBE, {} };
            reply = msgpack::unpack (body.data<char> () + 3, body.size () - 3);
            const auto [number, status, value] = reply->as<std::tuple<uint64_t, msgpack::object, msgpack::object>> ();
            if (status.type != msgpack::type::STR) return { number == id ? status.as<int> () : MAYBE, value };
            value.convert (size); //  The push [0, "LARGE", size] comes before a large reply.
        }
    }

    enum { MAYBE = 9, TIMEOUT = 14, SESSION_EXPIRED = 15 }; //  Statuses 10 to 15 mean "not executed, try again".
    std::string endpoints;                                  //  Separated by commas
    zmq::context_t context;
    zmq::socket_t socket;
    msgpack::object_handle reply;
    uint64_t last_id = 0;
    Text session;
};

int main (int argc, char *argv[]) try {
    Client client (argc > 1 ? argv[1] : "tcp://127.0.0.1:3320");
    for (std::string line; std::getline (std::cin >> std::ws, line);) {
        std::string op, map, key, value;
        const bool has_value = bool (std::istringstream (line) >> op >> map >> key >> value);
        const auto [status, result] = client.request (op, map, key, has_value ? Text (value) : Text ());
        std::cout << "status " << status << (result.is_nil () ? "" : " value ");
        if (result.type == msgpack::type::BIN) std::cout << result.as<std::string> ();
        else if (!result.is_nil ()) std::cout << result;
        std::cout << std::endl;
    }
} catch (const std::exception &error) {
    std::cerr << error.what () << '\n';
    return EXIT_FAILURE;
}
