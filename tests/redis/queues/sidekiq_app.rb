# sidekiq_app.rb MODE: Sidekiq. ../job_queues.py describes the modes.
# SPDX-License-Identifier: MPL-2.0
ENV["REDIS_URL"] = ENV.fetch("JOBS_URL")
require "sidekiq"
require "sidekiq/api"
require "sidekiq/metrics/query"

if ENV.key?("SENTINEL_HOSTS")
  require_relative "../sentinel/redis_client_app"
  ENV.delete("REDIS_URL")
  Sidekiq.default_configuration.redis = SENTINEL_SETTINGS
end

DELAY = 1

# Sidekiq has no results, so these jobs store theirs in a hash.
class Store
  include Sidekiq::Job

  def perform(name, value)
    Sidekiq.redis { |redis| redis.call("HSET", "sidekiq-results", name, value || Time.now.to_f) }
  end
end

class Flaky < Store
  sidekiq_retry_in { 1 }

  def perform
    raise "the first attempt fails" if Sidekiq.redis { |redis| redis.call("INCR", "sidekiq-attempts") } == 1
    super("flaky", "retried")
  end
end

class Broken
  include Sidekiq::Job
  sidekiq_options retry: 0

  def perform
    raise "broken"
  end
end

class Record
  include Sidekiq::Job

  def perform(number)
    runs = ENV.fetch("JOBS_RUNS")
    sleep Float(ENV.fetch("JOBS_SECONDS")) * (File.exist?("#{runs}.slow") ? 10 : 1)
    File.write(runs, "#{number}\n", mode: "a")
  end
end

def expect(found, wanted)
  raise "#{found.inspect} instead of #{wanted.inspect}" unless found == wanted
end

def wait_until
  sleep 0.05 until (found = yield)
  found
end

def result(name)
  wait_until { Sidekiq.redis { |redis| redis.call("HGET", "sidekiq-results", name) } }
end

def features
  start = Time.now.to_f
  Store.perform_in(DELAY, "delayed", nil)
  Flaky.perform_async
  Broken.perform_async
  names = ("a".."t").to_a
  Store.perform_bulk(names.map { |name| [name, name.upcase] })
  expect(names.map { |name| result(name) }, names.map(&:upcase))
  expect(Float(result("delayed")) >= start + DELAY, true)
  expect(result("flaky"), "retried")
  expect(wait_until { Sidekiq::DeadSet.new.first }.klass, "Broken")
  wait_until { Sidekiq::Stats.new.failed == 2 }
  wait_until { Sidekiq::Metrics::Query.new.for_job("Store").job_results["Store"].hist.values.flatten.sum == 21 }
  expect([Sidekiq::Queue.new.size, Sidekiq::RetrySet.new.size, Sidekiq::ProcessSet.new.count], [0, 0, 1])
end

def produce
  $stdout.sync = true
  Sidekiq.default_configuration.logger = Sidekiq::Logger.new($stderr)
  $stdin.each_line do |line|
    Record.perform_async(Integer(line))
    puts "ok"
  rescue => error
    warn "job #{line.to_i}: #{error.inspect}"
    puts "failed"
  end
end

send(ARGV.fetch(0)) if $PROGRAM_NAME == __FILE__
