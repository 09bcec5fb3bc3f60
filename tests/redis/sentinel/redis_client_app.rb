# redis_client_app.rb: writes through Sentinel with redis-client. ../sentinel_apps.py describes how it is run.
# SPDX-License-Identifier: MPL-2.0
require "redis-client"

# Sidekiq also uses these.
SENTINEL_SETTINGS = {
  name: "mymaster",
  sentinels: ENV.fetch("SENTINEL_HOSTS").split.map { |host| {host: host, port: Integer(ENV.fetch("SENTINEL_PORT"))} },
  username: "jobs",
  password: ENV.fetch("SENTINEL_PASSWORD"),
  sentinel_username: "jobs",
  sentinel_password: ENV.fetch("SENTINEL_PASSWORD"),
  ssl: true
}

if $PROGRAM_NAME == __FILE__
  $stdout.sync = true
  client = RedisClient.sentinel(**SENTINEL_SETTINGS).new_client
  $stdin.each_line(chomp: true) do |number|
    client.call("SADD", "redis-client", number)
    puts "ok"
  rescue RedisClient::Error => error
    warn error.inspect
    puts "failed"
  end
end
