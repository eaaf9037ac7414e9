using System.Net;
using RaftKv.Client;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Support;
using static RaftKv.Hosting.Tests.Outages.LongRunningWork;

namespace RaftKv.Hosting.Tests.Outages;

/// <summary>Source: docs/using/coordination.md, "During an outage". The application uses the first of three members.</summary>
[Long]
public sealed class OutageTests : IAsyncDisposable
{
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(1);

    private readonly LineLogger _log = new();
    private readonly IReadOnlyList<IPEndPoint> _addresses = FreePorts.Pick(4);
    private readonly MemoryDirectory[] _directories = [new(), new(), new()];
    private readonly KeyValueStore[] _members = new KeyValueStore[3];
    private EtcdPort _port = null!;
    private RaftKvClient? _client;
    private LongRunningWork _work = null!;

    public static MatrixTheoryData<string, bool> Cases =>
        new(["late peers", "lost quorum", "stopped server", "compaction", "restore", "disposal"], [false, true]);

    [Theory, Slow]
    [MemberData(nameof(Cases))]
    public async Task Long_running_work_resumes_or_reports_its_end_and_never_spins(string incident, bool usesClient)
    {
        long startedAt = TimeProvider.System.GetTimestamp();
        await OpenAsync(0);
        if (usesClient)
            _client = new(new RaftKvClientOptions { EndPoints = _port.Url, RequestTimeout = RequestTimeout, LoggerFactory = _log });
        await StartWorkAsync();
        if (incident == "late peers")
            await OutlastLeasesAsync();
        await OpenAsync(1, 2);
        await _work.RequireProgressAsync(round: 1);

        switch (incident)
        {
            case "lost quorum":
                await CloseAsync(1, 2);
                await OutlastLeasesAsync();
                await OpenAsync(1, 2);
                break;
            case "stopped server" when usesClient:
                // The port stays open, and reports that its member has stopped.
                await CloseAsync(0);
                await OutlastLeasesAsync();
                await OpenAsync(0);
                break;
            case "stopped server":
                int other = _members[1].Status.Role == Role.Leader ? 1 : 2;
                await CloseAsync(other);
                break;
            case "compaction":
                await RetryAsync(CompactAsync);
                _work.Store.OvertakeWatches();
                break;
            case "restore":
                await RestoreAsync();
                break;
            case "disposal":
                await (_client?.DisposeAsync() ?? _members[0].DisposeAsync());
                break;
        }

        await (incident == "disposal" ? _work.RequireClosedAsync() : _work.RequireProgressAsync(round: 2));
        // Timers pace all retries, so a slow machine only lowers the rate.
        Assert.InRange(_work.Store.Calls.Count, 1, 300 + 50 * TimeProvider.System.GetElapsedTime(startedAt).TotalSeconds);
    }

    public async ValueTask DisposeAsync()
    {
        // A skipped test has started nothing.
        if (_work is null)
            return;
        await _work.DisposeAsync();
        await (_client?.DisposeAsync() ?? default);
        await _port.DisposeAsync();
        await CloseAsync(0, 1, 2);
    }

    private Task StartWorkAsync() => (_work = new LongRunningWork((IKeyValueStore?)_client ?? _members[0], _log)).StartAsync();

    // Each failed request takes about a second. Idle work would send none, so its watches are ended first.
    private async Task OutlastLeasesAsync()
    {
        _work.Store.OvertakeWatches();
        for (int request = 0; request < 5; request++)
            await Assert.ThrowsAsync<RaftKvException>(async () => await _work.Store.InnerStore.PutAsync("probe", ""));
    }

    private async ValueTask<bool> CompactAsync()
    {
        await _members[0].CompactAsync((await _members[0].PutAsync("probe", "")).Revision);
        return true;
    }

    // A client continues with the restored cluster. An application with an embedded member must start again.
    private async Task RestoreAsync()
    {
        using MemoryStream backup = new();
        await _members[0].BackupAsync(backup, serializable: true);
        await CloseAsync(0, 1, 2);
        for (int index = 0; index < _members.Length; index++)
        {
            (_directories[index], backup.Position) = (new MemoryDirectory(), 0);
            StoreRecovery.Restore(OptionsOf(index), backup);
        }
        await OpenAsync(0, 1, 2);
        if (_client is not null)
            return;
        await _work.RequireClosedAsync();
        await _work.DisposeAsync();
        await StartWorkAsync();
    }

    private async Task OpenAsync(params int[] indexes)
    {
        foreach (int index in indexes)
            _members[index] = await KeyValueStore.OpenAsync(OptionsOf(index));
        if (!indexes.Contains(0))
            return;
        await (_port?.DisposeAsync() ?? default);
        _port = await EtcdPort.OpenAsync(_members[0], address: _addresses[3]);
    }

    private Task CloseAsync(params int[] indexes) => Task.WhenAll(indexes.Select(index => _members[index].DisposeAsync().AsTask()));

    private KeyValueStoreOptions OptionsOf(int index) => new()
    {
        Storage = _directories[index],
        NodeId = new NodeId(index + 1),
        Listen = _addresses[index],
        Members = Enumerable.Range(0, 3).ToDictionary(member => new NodeId(member + 1), EndPoint (member) => _addresses[member]),
        RequestTimeout = RequestTimeout,
        StopTimeout = RequestTimeout,
        LoggerFactory = _log,
    };
}
