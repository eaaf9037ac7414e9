using System.Buffers;
using System.ComponentModel;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting;
using RaftKv.Integrations.Tests.Support;

namespace RaftKv.Integrations.Tests.Caching;

/// <summary>Gives the same calls to Microsoft's HybridCache and to ours. Each difference here is listed in docs/using/integrations.md.</summary>
public abstract class HybridCacheComparisonTests(bool isOurs) : IAsyncLifetime
{
    private static readonly TimeSpan Brief = TimeSpan.FromMilliseconds(30);
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);
    private static readonly HybridCacheEntryOptions ReadOnly = new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData };

    private TestStore _test = null!;
    private ServiceProvider? _services;
    private int _runs;

    private HybridCache Cache => _services!.GetRequiredService<HybridCache>();

    public async ValueTask InitializeAsync()
    {
        _test = await TestStore.StartAsync();
        await StartAsync(_ => { });
    }

    public async ValueTask DisposeAsync()
    {
        _services?.Dispose();
        await _test.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    [Fact]
    public async Task Per_call_expirations_override_the_default_and_the_shorter_expiration_applies()
    {
        await StartAsync(services => services.AddHybridCache(options => options.DefaultEntryOptions = new() { Expiration = Brief }));
        await GetAsync("kept", new() { Expiration = Day });
        await GetAsync("kept locally", new() { LocalCacheExpiration = Day });
        await GetAsync("default");
        await GetAsync("only flags", new() { Flags = HybridCacheEntryFlags.None });
        await GetAsync("local", new() { Expiration = Day, LocalCacheExpiration = Brief });
        await GetAsync("overall", new() { Expiration = Brief, LocalCacheExpiration = Day });
        await Cache.SetAsync("set", "value");

        await Until.True(async () => await CountAsync("default", "only flags", "local", "overall", "set") == 0, "the entries have expired");

        Assert.Equal(2, await CountAsync("kept", "kept locally"));
    }

    [Theory]
    [InlineData(HybridCacheEntryFlags.None, "1 1 1")]
    [InlineData(HybridCacheEntryFlags.DisableLocalCacheRead, "1 2 2")]
    [InlineData(HybridCacheEntryFlags.DisableLocalCacheWrite, "1 2 3")]
    [InlineData(HybridCacheEntryFlags.DisableLocalCache, "1 2 3")]
    [InlineData(HybridCacheEntryFlags.DisableDistributedCache | HybridCacheEntryFlags.DisableCompression, "1 1 1")]
    [InlineData(HybridCacheEntryFlags.DisableUnderlyingData, "  1")]
    public async Task Configured_flags_apply_to_calls_that_have_none(HybridCacheEntryFlags flags, string expected)
    {
        await StartAsync(services => services.AddHybridCache(options => options.DefaultEntryOptions = new() { Flags = flags }));
        HybridCacheEntryOptions withOwnFlags = new() { Flags = HybridCacheEntryFlags.None };

        Assert.Equal(expected, $"{await GetAsync("a")} {await GetAsync("a", new())} {await GetAsync("a", withOwnFlags)}");
    }

    [Fact]
    public async Task A_factory_sees_the_options_of_its_call_and_can_change_them()
    {
        await StartAsync(services => services.AddHybridCache(options => options.DefaultEntryOptions = new() { Expiration = Day }));
        List<TimeSpan?> seen = [];

        await CreateAsync("default", null, context => seen.Add(context.Expiration));
        await CreateAsync("own", new() { Expiration = 2 * Day }, context => seen.Add(context.Expiration));
        await CreateAsync("shortened", null, context => context.Expiration = Brief);
        await CreateAsync("extended", new() { Expiration = Brief }, context => (context.Expiration, context.LocalCacheExpiration) = (Day, Day));
        await CreateAsync("uncached", null, context => context.Flags = HybridCacheEntryFlags.DisableLocalCacheWrite);
        await GetAsync("last", new() { Expiration = Brief });
        await Until.True(async () => await CountAsync("shortened", "last") == 0, "the entries have expired");

        Assert.Equal([null, 2 * Day], seen);
        Assert.Equal((3, 0), (await CountAsync("default", "own", "extended"), await CountAsync("uncached")));
    }

    [Fact]
    public async Task LocalSize_replaces_the_measured_size()
    {
        await StartAsync(services => services.AddMemoryCache(options => options.SizeLimit = 1000));

        await Cache.SetAsync("small", new string('v', 2000), new() { LocalSize = 1 });
        await GetAsync("large", new() { LocalSize = 2000 });
        await CreateAsync("large by its factory", null, context => context.LocalSize = 2000);

        Assert.Equal((1, 0), (await CountAsync("small"), await CountAsync("large", "large by its factory")));
    }

    [Fact]
    public async Task The_cache_respects_SizeLimit_and_still_removes_by_tag_when_full()
    {
        await StartAsync(services => services.AddMemoryCache(options => (options.SizeLimit, options.CompactionPercentage) = (1_000_000, 0)));
        string[] keys = [.. Enumerable.Range(0, 50).Select(index => $"{index}")];

        foreach (string key in keys)
            await Cache.GetOrCreateAsync(key, _ => ValueTask.FromResult(new string('x', 100_000)), tags: ["tag"]);

        Assert.Equal(10, await CountAsync(keys));
        await Cache.RemoveByTagAsync("tag");
        Assert.Equal(0, await CountAsync(keys));
    }

    [Fact]
    public async Task An_empty_key_and_a_key_beyond_the_configured_limit_bypass_the_cache()
    {
        await StartAsync(services => services.AddHybridCache(options => options.MaximumKeyLength = 4));

        foreach ((string key, string expected) in new[] { ("", "1 2"), (" ", "3 4"), ("long!", "5 6"), ("fits", "7 7") })
            Assert.Equal(expected, $"{await GetAsync(key)} {await GetAsync(key)}");
    }

    [Fact]
    public async Task Only_Microsofts_cache_keeps_a_string_beyond_the_configured_limit_in_memory()
    {
        await StartAsync(services => services.AddHybridCache(options => options.MaximumPayloadBytes = 4));

        Assert.Equal("large", await Cache.GetOrCreateAsync("large", _ => ValueTask.FromResult("large")));
        await Cache.SetAsync("fits", "fits");

        Assert.Equal((isOurs ? 0 : 1, 1), (await CountAsync("large"), await CountAsync("fits")));
    }

    [Theory]
    [InlineData(true, HybridCacheEntryFlags.None)]
    [InlineData(false, HybridCacheEntryFlags.None)]
    [InlineData(false, HybridCacheEntryFlags.DisableLocalCache)]
    public async Task Twenty_concurrent_callers_share_one_run_of_the_factory_and_a_failure_is_not_cached(bool fails, HybridCacheEntryFlags flags)
    {
        TaskCompletionSource<string> source = new();
        Task<string>[] calls = [.. Enumerable.Range(0, 20).Select(_ => AwaitAsync(source.Task, new() { Flags = flags }))];

        _ = fails ? source.TrySetException(new IOException("The database is down.")) : source.TrySetResult("value");

        if (fails)
            await Assert.AllAsync(calls, call => Assert.ThrowsAsync<IOException>(() => call));
        else
            Assert.All(await Task.WhenAll(calls), value => Assert.Equal("value", value));
        Assert.Equal(1, _runs);
        Assert.Equal(fails || flags != HybridCacheEntryFlags.None ? "2" : "value", await GetAsync("a"));
    }

    [Fact]
    public async Task An_entry_of_another_type_is_a_miss_and_null_is_a_value()
    {
        await Cache.SetAsync("a", 5);
        await Cache.SetAsync<string?>("null", null);

        Assert.Equal(0, await CountAsync("a"));
        Assert.Equal(("1", "1", null), (await GetAsync("a"), await GetAsync("a"), await GetAsync("null")));
    }

    [Fact]
    public async Task Removing_by_key_tag_or_wildcard_removes_only_the_matching_entries()
    {
        string[] keys = ["a", "b", "c", "d", "e"];
        foreach (string key in keys)
            await Cache.SetAsync(key, key, tags: [$"tag {key}"]);

        await Cache.RemoveAsync(["a", "b"]);
        await Cache.RemoveByTagAsync(["tag c", "tag d"]);
        await Cache.RemoveAsync((IEnumerable<string>)null!);

        Assert.Equal((1, 1), (await CountAsync(keys), await CountAsync("e")));
        await Cache.RemoveByTagAsync("*");
        Assert.Equal(0, await CountAsync(keys));
    }

    [Fact]
    public async Task Only_Microsofts_cache_keeps_a_value_whose_tag_is_removed_while_its_factory_runs()
    {
        TaskCompletionSource<string> source = new();
        Task<string> call = AwaitAsync(source.Task);

        await Cache.RemoveByTagAsync("tag");
        source.SetResult("old");

        Assert.Equal(("old", isOurs ? 0 : 1), (await call, await CountAsync("a")));
    }

    [Long]
    [Fact]
    public async Task A_canceled_caller_does_not_fail_the_others_but_only_Microsofts_cache_keeps_its_factory_running()
    {
        TaskCompletionSource<string> source = new();
        using CancellationTokenSource abort = new();
        Task<string> first = AwaitAsync(source.Task, null, abort.Token);
        await Until.True(() => Volatile.Read(ref _runs) == 1, "the factory runs");
        Task<string> second = AwaitAsync(source.Task);

        await abort.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        source.SetResult("value");

        Assert.Equal(("value", isOurs ? 2 : 1), (await second, _runs));
    }

    [Fact]
    public async Task No_caller_sees_another_callers_change_of_a_mutable_value()
    {
        List<int> original = [1];
        TaskCompletionSource<List<int>> source = new();
        Task<List<int>>[] calls =
            [.. Enumerable.Range(0, 3).Select(_ => Cache.GetOrCreateAsync("made", _ => new ValueTask<List<int>>(source.Task)).AsTask())];
        await Cache.SetAsync("set", original);
        await Cache.SetAsync("bytes", new byte[] { 1 });
        source.SetResult(original);

        List<int>[] results = [.. await Task.WhenAll(calls), (await PeekAsync<List<int>>("set"))!, original];
        foreach (List<int> result in results)
            result.Add(2);
        (await PeekAsync<byte[]>("bytes"))![0] = 2;

        Assert.All(results, result => Assert.Equal([1, 2], result));
        Assert.Equal([1], await PeekAsync<List<int>>("set"));
        Assert.Equal([1], await PeekAsync<List<int>>("made"));
        Assert.Equal(1, (await PeekAsync<byte[]>("bytes"))![0]);
    }

    [Fact]
    public async Task An_immutable_value_is_shared_and_a_tuple_is_copied_whole()
    {
        Frozen frozen = new(new object());
        await Cache.SetAsync("frozen", frozen);
        await Cache.SetAsync("tuple", ("tea", 4));
        await Cache.SetAsync<List<int>?>("null", null);

        Assert.Same(frozen, await PeekAsync<Frozen>("frozen"));
        Assert.Equal(("tea", 4), await PeekAsync<(string, int)>("tuple"));
        Assert.Null(await Cache.GetOrCreateAsync("null", _ => ValueTask.FromResult<List<int>?>([1])));
    }

    [Fact]
    public async Task Only_Microsofts_cache_returns_a_copy_that_has_lost_a_member()
    {
        Exception?[] errors =
        [
            await Record.ExceptionAsync(async () => await Cache.SetAsync("a", new Wallet().Add(100))),
            await Record.ExceptionAsync(async () => await Cache.GetOrCreateAsync("b", _ => ValueTask.FromResult(new Wallet().Add(100)))),
        ];

        Assert.Equal(isOurs ? null : 0, (await PeekAsync<Wallet>("a"))?.Cents);
        Assert.All(errors, error => Assert.Matches(isOurs ? @"Wallet\.Cents .*AddSerializer.*ImmutableObject" : "^$", error?.Message ?? ""));
    }

    [Fact]
    public async Task Only_Microsofts_cache_returns_a_copy_that_its_constructor_has_changed()
    {
        Exception? error = await Record.ExceptionAsync(async () => await Cache.SetAsync("a", new Login("secret")));

        Assert.Equal(isOurs ? null : "##secret", (await PeekAsync<Login>("a"))?.Hash);
        Assert.Matches(isOurs ? @"Login\.Hash .*constructor" : "^$", error?.Message ?? "");
    }

    [Fact]
    public async Task A_shared_value_is_cached_under_a_size_limit_although_JSON_would_change_it()
    {
        await StartAsync(services => services.AddMemoryCache(options => options.SizeLimit = 1000));
        Frozen frozen = new(1);

        await Cache.SetAsync("frozen", frozen);

        Assert.Same(frozen, await PeekAsync<Frozen>("frozen"));
    }

    [Fact]
    public async Task A_registered_serializer_or_registered_JSON_options_make_the_copy()
    {
        JsonSerializerOptions json = new() { NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals };
        await StartAsync(services => services.AddHybridCache().AddSerializer(new WalletSerializer()).Services
            .AddKeyedSingleton<JsonSerializerOptions>(typeof(IHybridCacheSerializer<>), json));

        await Cache.SetAsync("wallet", new Wallet().Add(100));
        await Cache.SetAsync("numbers", new[] { double.NaN });

        Assert.Equal(100, (await PeekAsync<Wallet>("wallet"))!.Cents);
        Assert.Equal(double.NaN, (await PeekAsync<double[]>("numbers"))![0]);
    }

    [Fact]
    public async Task Only_Microsofts_cache_has_limits_by_default_and_rejects_control_characters()
    {
        string[] keys = [new string('k', 1025), "line\nbreak"];
        foreach (string key in keys)
            await GetAsync(key);

        Assert.Equal(isOurs ? 2 : 0, await CountAsync(keys));
    }

    [Fact]
    public async Task Only_Microsofts_cache_shares_its_keys_with_the_memory_cache()
    {
        await StartAsync(services => services.AddMemoryCache(options => options.SizeLimit = 1000));

        await GetAsync("a");

        Assert.Equal(!isOurs, _services!.GetRequiredService<IMemoryCache>().TryGetValue("a", out _));
    }

    private async Task StartAsync(Action<IServiceCollection> configure)
    {
        _services?.Dispose();
        Interposed store = new(_test.Store);
        ServiceCollection services = new();
        configure(services.AddSingleton<IKeyValueStore>(store));
        _ = isOurs ? new RaftKvBuilder(services).AddHybridCache() : (object)services.AddHybridCache();
        _services = services.BuildServiceProvider();
        // On a busy machine the first connection is late, and then resets the cache.
        await Until.True(() => Cache is not null && (!isOurs || store.Calls.Contains("Watch")), "the cache is connected");
    }

    private ValueTask<string> GetAsync(string key, HybridCacheEntryOptions? options = null) =>
        Cache.GetOrCreateAsync(key, _ => ValueTask.FromResult($"{++_runs}"), options);

    private ValueTask<string> CreateAsync(string key, HybridCacheEntryOptions? options, Action<HybridCacheEntryContext> configure) =>
        Cache.GetOrCreateAsync(
            key,
            (context, _) =>
            {
                configure(context);
                return ValueTask.FromResult("value");
            },
            options);

    private Task<string> AwaitAsync(Task<string> value, HybridCacheEntryOptions? options = null, CancellationToken token = default) =>
        Cache.GetOrCreateAsync(
            "a",
            factoryToken =>
            {
                Interlocked.Increment(ref _runs);
                return new ValueTask<string>(value.WaitAsync(factoryToken));
            },
            options, ["tag"], token).AsTask();

    private Task<T?> PeekAsync<T>(string key) =>
        Cache.GetOrCreateAsync<T?>(key, _ => throw new InvalidOperationException("The flags disable the factory."), ReadOnly).AsTask();

    private async Task<int> CountAsync(params string[] keys) =>
        (await Task.WhenAll(keys.Select(PeekAsync<string>))).Count(value => value is not null);

    [ImmutableObject(true)]
    private sealed record Frozen(object Content);

    private sealed record Login(string Hash)
    {
        public string Hash { get; } = $"#{Hash}";
    }

    private sealed class Wallet
    {
        public long Cents { get; private set; }

        public Wallet Add(long cents)
        {
            Cents += cents;
            return this;
        }
    }

    private sealed class WalletSerializer : IHybridCacheSerializer<Wallet>
    {
        public Wallet Deserialize(ReadOnlySequence<byte> source) => new Wallet().Add(BitConverter.ToInt64(source.ToArray()));

        public void Serialize(Wallet value, IBufferWriter<byte> target) => target.Write(BitConverter.GetBytes(value.Cents));
    }

    public sealed class Microsofts() : HybridCacheComparisonTests(isOurs: false);

    public sealed class Ours() : HybridCacheComparisonTests(isOurs: true);
}
