using System.Globalization;
using RaftKv.Coordination;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.Stores;

namespace RaftKv.Simulator.Floods;

/// <summary>Callers offer more than the links and disks can carry, while the replicas keep their holds.</summary>
/// <remarks>
/// <see cref="FloodLedger"/> checks every run. The setting <c>alone bytesPerSecond budgetMiB</c> sets the memory budget. It also states that the
/// scenario has that capacity and no other fault, which turns <see cref="OverloadChecker"/> on. With <c>steady</c> instead of <c>alone</c>,
/// the flood must also use nearly all of that capacity.
/// </remarks>
internal sealed class FloodWorkload : FeatureWorkload
{
    public const string QueueName = SimulatedWatchClient.FloodKeyPrefix + "queue";

    /// <summary>A granted lease has this ID plus that of its call.</summary>
    public const long FirstLeaseId = 1L << 40;

    private const int ProbeIntervalMillis = 250;

    // Shorter than the request timeout, so that a renewal cannot afford to wait behind the flood.
    private static readonly TimeSpan HoldTimeToLive = TimeSpan.FromSeconds(3);

    private readonly SimulatedApplication _app;
    private readonly OverloadChecker? _overloadChecker;
    private readonly Dictionary<Replica, ReplicatedObject<FloodObject>> _objects = [];
    private SimulatedRemoteClient? _remoteClient;

    public FloodWorkload(SimulatedApplication app, string[] settings)
    {
        _app = app;
        Ledger = new FloodLedger(app);
        if (settings is not [("alone" or "steady") and var mode, var bytesPerSecond, var budgetMiB])
            return;
        app.RequestTimeout = new KeyValueStoreOptions().RequestTimeout;
        app.MemoryBudgetBytes = long.Parse(budgetMiB, CultureInfo.InvariantCulture) << 20;
        _overloadChecker = new OverloadChecker(app, Ledger, long.Parse(bytesPerSecond, CultureInfo.InvariantCulture), isSteady: mode == "steady");
    }

    public FloodLedger Ledger { get; }

    /// <summary>The client that all remote floods share.</summary>
    public IKeyValueStore Client => (_remoteClient ??= new SimulatedRemoteClient(
        _app.Workload, _app.Cluster.Random.Fork("flooding client"), isReliable: _overloadChecker is not null)).Client;

    public static string KeyOf(int callId) => FormattableString.Invariant($"{SimulatedWatchClient.FloodKeyPrefix}{callId:D6}");

    public ReplicatedObject<FloodObject> ObjectOf(Replica replica) =>
        _objects.GetValueOrDefault(replica) ?? (_objects[replica] = replica.Store.OpenObject("flood", new FloodObject.Serializer()));

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words switch
    {
        ["send", _, _, _, _, _] => SendAsync(replica, Flood.Parse(words[1..])),
        ["hold", var millis] => HoldAsync(replica, _app.Now + (1000 * long.Parse(millis, CultureInfo.InvariantCulture))),
        ["replace", var count] => ReplaceDocumentsAsync(replica, int.Parse(count, CultureInfo.InvariantCulture)),
        _ => throw UnknownAction(words),
    };

    public override void Poll() => _overloadChecker?.Poll(_remoteClient?.ArmedTimerCount ?? 0);

    public override async Task FinishAsync()
    {
        // A remote call outlives the process whose step made it.
        await _app.WaitUntilAsync(
            () => !Ledger.Calls.Any(static call => call is { Flood.IsRemote: true, Outcome: null }), 30, () => "A remote call has not ended");
        List<int> storedIds = await ReadStoredIdsAsync();
        Ledger.CheckOutcomes(storedIds);
        _overloadChecker?.Finish(storedIds);
    }

    private static int CallIdOf(KeyValue item) =>
        FloodValue.ReadId(item.Value.Span) is var id && (item.KeyText == KeyOf(id) || item.KeyText.StartsWith(QueueName, StringComparison.Ordinal))
            ? id
            : FloodValue.InvalidId;

    private Task SendAsync(Replica replica, Flood flood)
    {
        _overloadChecker?.RecordFlood(replica, flood);
        return new FloodSender(_app, this, replica, flood).RunAsync();
    }

    // Keeps a lock, a leadership and a queue item, and makes small calls meanwhile.
    private async Task HoldAsync(Replica replica, long endMicros)
    {
        KeyValueStore store = replica.Store;
        string name = $"~flooded/{replica.Node.Id}";
        await store.Queues.EnqueueAsync($"{name}/queue", "item"u8.ToArray());
        await using LockHandle handle = await store.Locks.AcquireAsync($"{name}/lock", new LockOptions { TimeToLive = HoldTimeToLive });
        await using QueueItem? item = await store.Queues.TakeAsync($"{name}/queue", new WaitOptions { TimeToLive = HoldTimeToLive });
        await using IAsyncEnumerator<Leadership> terms =
            store.Elections.LeadAsync($"{name}/election", default, new HoldOptions { TimeToLive = HoldTimeToLive }).GetAsyncEnumerator();
        await terms.MoveNextAsync();
        while (_app.Now < endMicros)
        {
            await replica.DelayAsync(ProbeIntervalMillis);
            bool isServed = await _app.TryAsync(replica, async () =>
            {
                await store.PutAsync($"{name}/probe", "");
                await store.GetAsync($"{name}/probe");
            });
            _overloadChecker?.CheckHolder(replica, [handle, item!, terms.Current], isServed);
        }
    }

    private async Task ReplaceDocumentsAsync(Replica replica, int count)
    {
        for (int number = 0; number < count; number++)
        {
            _app.Workload.FailRunOnError(ReplaceDocumentAsync(replica, $"~flooded/{replica.Node.Id}/document{number}/"));
            await replica.DelayAsync(ProbeIntervalMillis + number);
        }
    }

    // Starts a deletion and a put together. The put has a token of its own, so only its key keeps it behind the deletion.
    private async Task ReplaceDocumentAsync(Replica replica, string prefix)
    {
        using CancellationTokenSource source = new();
        Task<DeleteResult> delete = replica.Store.DeleteAsync(KeyRange.Prefix(prefix)).AsTask();
        Task<PutResult> put = replica.Store.PutAsync(prefix + "body", "", source.Token).AsTask();
        if (await _app.TryAsync(replica, () => Task.WhenAll(delete, put)))
            _overloadChecker?.CheckReplacement(prefix, await delete, await put);
    }

    // The IDs of one flood's keys or commands are in the order in which they were applied.
    private async Task<List<int>> ReadStoredIdsAsync()
    {
        IReadOnlyList<KeyValue> items = await _app.ReadAsync(SimulatedWatchClient.FloodKeyPrefix);
        List<int> ids =
            [.. items.OrderBy(static item => item.ModRevision).SelectMany(static item => Enumerable.Repeat(CallIdOf(item), (int)item.Version))];
        if (_objects.Count > 0)
            await _app.RetryAsync(async leader => ids.AddRange(await ObjectOf(leader).QueryAsync(static state => state.CallIds.ToArray())));
        await _app.RetryAsync(async leader => ids.AddRange(
            from lease in await leader.Store.Leases.ListAsync()
            where lease >= FirstLeaseId && lease < FirstLeaseId + Ledger.Calls.Count
            select (int)(lease - FirstLeaseId)));
        return ids;
    }
}
