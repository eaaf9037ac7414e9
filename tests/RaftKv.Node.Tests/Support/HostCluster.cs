using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Tests.Support;

/// <summary>Hosts with real sockets on 127.0.0.1, and groups that run on all of them.</summary>
internal sealed class HostCluster : IAsyncDisposable
{
    private readonly Dictionary<NodeId, EndPoint> _members = [];
    private readonly List<ReservedPort> _formerPorts = [];
    private readonly ConcurrentDictionary<long, ReservedPort> _ports = [];

    // A stopped host stays here, so that a concurrent call on it fails as it would in an application.
    private readonly ConcurrentDictionary<long, NodeHost> _hosts = [];
    private readonly SortedSet<long> _startedHosts = [];
    private readonly ConcurrentDictionary<(long Host, long Group), ListMachine> _machines = [];
    private readonly TemporaryFolder _directory = new();

    public HostCluster(int hosts)
    {
        for (int host = 1; host <= hosts; host++)
            AssignNewAddress(host);
    }

    /// <summary>Idle ticks after which groups quiesce, or 0 for never.</summary>
    public int QuiesceTicks { get; init; }

    public string ClusterId { get; init; } = "orders";

    /// <summary>Each host's memory budget.</summary>
    public long MemoryBytesMax { get; init; } = 256L * 1024 * 1024;

    /// <summary>Whether entries are released right after their checkpoint, so that a late member needs a snapshot.</summary>
    public bool HasShortLogs { get; init; }

    public TimeSpan RequestTimeout { get; init; } = Until.WaitLimit;

    /// <summary>The hosts that the test has not stopped, in ascending order.</summary>
    public IList<NodeHost> Hosts => [.. _startedHosts.Select(host => _hosts[host])];

    public NodeHost this[long host] => _hosts[host];

    public RaftNode Node(long host, long group) => _hosts[host].Find(new GroupId(group))!;

    public ListMachine Machine(long host, long group) => _machines[(host, group)];

    public EndPoint AddressOf(long host) => _ports[host].Address;

    public string DirectoryOf(long host) => Path.Combine(_directory.Path, $"host{host}");

    /// <summary>Adds or moves a host in the settings. A running host keeps the settings with which it has started.</summary>
    public void AssignNewAddress(long host)
    {
        if (_ports.TryGetValue(host, out ReservedPort? formerPort))
            _formerPorts.Add(formerPort);
        _members[new NodeId(host)] = (_ports[host] = new ReservedPort()).Address;
    }

    /// <summary>Leaves a host out of the settings of the hosts that start from now on.</summary>
    public void RemoveFromSettings(long host) => _members.Remove(new NodeId(host));

    public async Task StartHostAsync(long host, IStorageDirectory? storage = null)
    {
        _hosts[host] = await NodeHost.OpenAsync(Options(host, storage, _ports[host].Bind()));
        _startedHosts.Add(host);
    }

    /// <summary>Creates a host's directory from existing states.</summary>
    public void Found(long host, params FoundedGroup[] groups)
    {
        using Socket socket = _ports[host].Bind();
        ClusterRecovery.Found(Options(host, storage: null, socket), groups);
    }

    public async Task StartHostsAsync()
    {
        foreach (NodeId host in _members.Keys)
            await StartHostAsync(host.Value);
    }

    /// <summary>Starts a group on some hosts, by default on all; each machine keeps its files in its host's directory.</summary>
    public async Task StartGroupAsync(long group, params long[] hosts)
    {
        foreach (long host in hosts.Length == 0 ? [.. _startedHosts] : hosts)
            await StartMemberAsync(host, group, hosts);
    }

    /// <summary>Starts a group on one host, with the given initial members or all hosts.</summary>
    public Task<RaftNode> StartMemberAsync(long host, long group, params long[] members) => _hosts[host].StartGroupAsync(
        new GroupId(group),
        [.. members.Select(member => new NodeId(member))],
        store => _machines[(host, group)] = new ListMachine(store, 100));

    public Task<RaftNode> JoinMemberAsync(long host, long group) =>
        _hosts[host].JoinGroupAsync(new GroupId(group), store => _machines[(host, group)] = new ListMachine(store, 100));

    public async Task StopHostAsync(long host)
    {
        await _hosts[host].DisposeAsync();
        _startedHosts.Remove(host);
    }

    private RaftNodeOptions Options(long host, IStorageDirectory? storage, Socket? socket) => new()
    {
        NodeId = new NodeId(host),
        ClusterId = ClusterId,
        DataDirectory = storage is null ? DirectoryOf(host) : null,
        Storage = storage,
        ListenSocket = socket,
        Members = _members.ToDictionary(),
        TickInterval = TimeSpan.FromMilliseconds(10),
        RequestTimeout = RequestTimeout,
        PendingProposalsMax = 500,
        QuiesceTicks = QuiesceTicks,
        MemoryBytesMax = MemoryBytesMax,
        LogBytesKeptMax = HasShortLogs ? 0 : new RaftNodeOptions().LogBytesKeptMax,
        ReleaseEntriesMin = HasShortLogs ? 1 : new RaftNodeOptions().ReleaseEntriesMin,
    };

    public async ValueTask DisposeAsync()
    {
        foreach (NodeHost host in _hosts.Values)
            await host.DisposeAsync();
        foreach (ReservedPort port in _ports.Values.Concat(_formerPorts))
            port.Dispose();
        _directory.Dispose();
    }
}
