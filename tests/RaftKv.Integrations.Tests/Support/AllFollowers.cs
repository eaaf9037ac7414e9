using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Client;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Transactions;
using ZiggyCreatures.Caching.Fusion.Backplane;

namespace RaftKv.Integrations.Tests.Support;

/// <summary>An application with every feature that follows a range, and one change that each of them must notice.</summary>
internal sealed partial class AllFollowers : IAsyncDisposable
{
    public const string Prefix = "settings/";

    private const string PausedKey = "raftkv/partitions/work/partition-paused";
    private const string ChannelKey = "backplane/HybridCache.Backplane:v2";

    private static readonly HybridCacheEntryOptions ReadOnly = new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData };
    private static readonly HoldOptions ShortHold = new() { TimeToLive = TimeSpan.FromSeconds(3) };

    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<string, string> _statesByFollower = [];
    private readonly List<ServiceRegistration> _registrations = [];
    private readonly IHost _host;
    private readonly Task[] _readers;

    /// <param name="store">The store.</param>
    /// <param name="isDecorated">Whether the store may throw <see cref="IOException"/>, which ends what a caller has opened.</param>
    public AllFollowers(IKeyValueStore store, bool isDecorated)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(store).AddSingleton(_statesByFollower);
        new RaftKvBuilder(builder.Services).AddLiveConfiguration(builder.Configuration).AddView(Prefix, TextJson.Default.String)
            .AddPartitions<Worker>("work", count: 1).AddHybridCache();
        _host = builder.Build();
        string? cursor = null;
        SortedDictionary<string, string> fed = [];
        _readers = [ReopenAsync(FollowMirrorAsync), ReopenAsync(FollowRegistryAsync), ReopenAsync(FollowFeedAsync)];

        async Task FollowMirrorAsync()
        {
            await using Mirror mirror = await Mirror.OpenAsync(store, KeyRange.Prefix(Prefix), _stop.Token);
            await foreach (MirrorView view in mirror.FollowAsync(_stop.Token))
                _statesByFollower["mirror"] = Describe(view.Items.Select(static item => (item.Key[Prefix.Length..], item.Value.ValueText)));
        }

        async Task FollowRegistryAsync()
        {
            await foreach (IReadOnlyList<ServiceInstance> instances in store.Services.ObserveAsync("service", _stop.Token))
                _statesByFollower["registry"] = instances is [.., var newest] ? newest.ValueText : "";
        }

        async Task FollowFeedAsync()
        {
            await foreach (FeedEvent next in store.ReadFeedAsync(KeyRange.Prefix(Prefix), cursor, cancellationToken: _stop.Token))
            {
                cursor = next.Cursor;
                if (next.Kind == FeedEventKind.Reset)
                    fed.Clear();
                else if (next.Kind == FeedEventKind.Put)
                    fed[next.KeyText[Prefix.Length..]] = next.Current!.ValueText;
                else if (next.Kind == FeedEventKind.Delete)
                    fed.Remove(next.KeyText[Prefix.Length..]);
                _statesByFollower["feed"] = Describe(fed.Select(static item => (item.Key, item.Value)));
            }
        }

        // As the manual says, a feed's consumer resumes after an outage. So does a caller whose mirror could not open.
        Task ReopenAsync(Func<Task> follow) => Until.True(
            async () =>
            {
                try
                {
                    await follow();
                }
                catch (Exception failure)
                    when (failure is RaftKvException || (isDecorated && failure is IOException) || _stop.IsCancellationRequested)
                {
                    return _stop.IsCancellationRequested;
                }
                throw new InvalidOperationException("A follower has ended without an exception.");
            },
            "the followers are stopped");
    }

    private HybridCache Cache => _host.Services.GetRequiredService<HybridCache>();

    /// <summary>Starts the followers, and returns when each has seen a first change. The partition is still paused.</summary>
    public async Task StartAsync(IKeyValueStore writer)
    {
        await RetryAsync(async () => await writer.PutAsync(PausedKey, ""));
        await _host.StartAsync();
        await FillCacheAsync("first");
        await WriteAsync(writer, "first");
        await RequireStateAsync("first");
        await Until.True(
            async () => await RetryAsync(() => writer.CountAsync(KeyRange.Prefix("raftkv/partitions/work/")).AsTask()) > 1, "the replica has joined");
        await FillCacheAsync("last");
    }

    /// <summary>Overwrites a value twice, deletes a key, registers an instance, invalidates a cache entry, and resumes the partition.</summary>
    public async Task ChangeAsync(IKeyValueStore writer)
    {
        await WriteAsync(writer, "second");
        await WriteAsync(writer, "last");
        await RetryAsync(async () => await writer.DeleteAsync(PausedKey));
    }

    public async Task RequireChangeAsync()
    {
        await RequireStateAsync("last");
        await Until.True(() => _statesByFollower.ContainsKey("partition"), "the partition runs");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll([.. _readers, _host.StopAsync(), .. _registrations.Select(static registration => registration.DisposeAsync().AsTask())]);
        _host.Dispose();
        _stop.Dispose();
    }

    /// <summary>Repeats a call until it succeeds, because the members have short timeouts.</summary>
    public static async Task<T> RetryAsync<T>(Func<Task<T>> call)
    {
        Task<T> attempt = null!;
        await Until.True(
            async () =>
            {
                await Task.WhenAny(attempt = call());
                return attempt.Exception?.InnerException is not RaftKvException;
            },
            "the call succeeds");
        return await attempt;
    }

    private static string Describe(IEnumerable<(string Name, string Value)> items) =>
        string.Join(' ', items.Select(static item => $"{item.Name}={item.Value.Trim('"')}").Order(StringComparer.Ordinal));

    private async Task FillCacheAsync(string key) => await Cache.GetOrCreateAsync(key, static _ => ValueTask.FromResult("cached"));

    private async Task WriteAsync(IKeyValueStore writer, string state)
    {
        byte[] removal = BackplaneMessage.ToByteArray(BackplaneMessage.CreateForEntryRemove("test", state, 1));
        Transaction change = Transaction.Always(
            Operation.Put($"{Prefix}state", $"\"{state}\""), Operation.Put(Encoding.UTF8.GetBytes(ChannelKey), removal),
            state == "first" ? Operation.Put($"{Prefix}old", "\"\"") : Operation.Delete($"{Prefix}old"));
        await RetryAsync(async () => await writer.TransactAsync(change));
        _registrations.Add(await RetryAsync(async () => await writer.Services.RegisterAsync("service", Encoding.UTF8.GetBytes(state), ShortHold)));
    }

    private async Task RequireStateAsync(string state)
    {
        string expected = state == "first" ? "old= state=first" : $"state={state}";
        IConfiguration configuration = _host.Services.GetRequiredService<IConfiguration>();
        PrefixView<string> view = _host.Services.GetRequiredService<PrefixView<string>>();
        await view.WaitAsync(0).WaitAsync(Until.WaitLimit);
        await Until.True(() => Describe(view.Current.Items.Select(static item => (item.Key, item.Value))) == expected, "the view has the change");
        await Until.True(() => _statesByFollower.GetValueOrDefault("mirror") == expected, "the mirror has the change");
        await Until.True(() => _statesByFollower.GetValueOrDefault("feed") == expected, "the feed has the change");
        await Until.True(() => _statesByFollower.GetValueOrDefault("registry") == state, "the registry has the change");
        await Until.True(
            () => configuration["state"] == $"\"{state}\"" && configuration["old"] is null == (state != "first"), "the settings have the change");
        await Until.True(
            async () => await Cache.GetOrCreateAsync(state, static _ => ValueTask.FromResult<string?>(null), ReadOnly) is null,
            "the entry is evicted");
    }

    internal sealed class Worker(ConcurrentDictionary<string, string> statesByFollower) : IPartitionWorker
    {
        public Task RunAsync(PartitionOwnership partition, CancellationToken cancellationToken)
        {
            statesByFollower["partition"] = "runs";
            return new TaskCompletionSource().Task.WaitAsync(cancellationToken);
        }
    }

    [JsonSerializable(typeof(string))]
    private sealed partial class TextJson : JsonSerializerContext;
}
