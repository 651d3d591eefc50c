# dalli_client.rb ADDRESS. Dalli reads a login from MEMCACHE_USERNAME and MEMCACHE_PASSWORD.
require 'dalli'

def expect(wanted, got)
  raise "wanted #{wanted.inspect[0, 200]}, got #{got.inspect[0, 200]}" unless wanted == got
end

cache = Dalli::Client.new(ARGV[0])
cache.flush
cache.set('user', { name: 'Ada' }, 60)
cache.cas('user') { |user| user.merge(born: 1815) }
expect({ name: 'Ada', born: 1815 }, cache.get('user'))
expect false, cache.add('user', 1)
expect [nil, 10, 15], [cache.incr('n'), cache.incr('n', 1, 0, 10), cache.incr('n', 5)]
expect [true, true, nil], [cache.touch('user', 600), cache.delete('user'), cache.get('user')]

report = Random.bytes(1_000_000)
cache.set('report', report)
expect report, cache.get('report')

pages = (1..5000).to_h { |i| ["page:#{i}", "text #{i}"] }
cache.multi { pages.each { |key, text| cache.set(key, text) } }
expect pages, cache.get_multi(*pages.keys, 'absent')
expect cache.version.values, cache.stats.values.map { |stats| stats['version'] }
