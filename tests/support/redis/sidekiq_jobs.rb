# An application of Sidekiq. `sidekiq -r FILE` runs its jobs, and `ruby FILE KIND COUNT BYTES`
# enqueues some. Each job appends its number and the size of its text to the file $DONE.
require "digest/md5"
require "json"
require "sidekiq"
require "sidekiq/fetch"

Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)
CONNECTION = JSON.parse(ENV.fetch("CONNECTION"), symbolize_names: true)

class Job
  include Sidekiq::Worker

  def perform(number, text, digest)
    raise "the text has changed" unless Digest::MD5.hexdigest(text) == digest

    File.write(ENV.fetch("DONE"), "#{number} #{text.size}\n", mode: "a")
  end
end

class FailsOnce < Job
  def perform(number, *)
    raise "the first try" if Sidekiq.redis { |redis| redis.incr("tries:#{number}") } == 1

    super
  end
end

# Keeps a job in the list "working" until it is done.
class MovingFetch < Sidekiq::BasicFetch
  class Work < UnitOfWork
    def acknowledge
      Sidekiq.redis { |redis| redis.lrem("working", 1, job) }
    end
  end

  def retrieve_work
    job = Sidekiq.redis { |redis| redis.call(%w[BLMOVE queue:default working RIGHT LEFT 1]) }
    Work.new("queue:default", job) if job
  end
end

Sidekiq.configure_server do |config|
  config.redis = CONNECTION
  config.logger.level = Logger::ERROR
  config.options[:poll_interval_average] = 0.05
  config.options[:fetch] = MovingFetch.new(queues: ["default"]) if ENV["FETCH"] == "BLMOVE"
end

unless Sidekiq.server?
  Sidekiq.configure_client { |config| config.redis = CONNECTION }
  kind, count, bytes = ARGV[0], Integer(ARGV[1]), Integer(ARGV[2])
  arguments = Array.new(count) do |number|
    text = Random.bytes(bytes / 2).unpack1("H*")
    [number, text, Digest::MD5.hexdigest(text)]
  end
  batch = {"class" => kind == "retried" ? FailsOnce : Job, "args" => arguments}
  batch["at"] = Time.now.to_f + 0.5 if kind == "scheduled"
  kind == "sliced" ? Job.perform_bulk(arguments) : Sidekiq::Client.push_bulk(batch)
end
