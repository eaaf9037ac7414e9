using Etcdserverpb;

namespace RaftKv.Load.Server;

/// <summary>
/// What a control plane asks of its store: objects of 4 KB, three conditional updates to one linearizable read, two watches of their prefix with
/// previous values, and a compaction. All go to the leader. Every answer is checked.
/// </summary>
internal sealed class SteadyWorkload : IDisposable
{
    public const int Keys = 20_000;

    private const int ValueBytes = 4096;
    private const int Watches = 2;

    private readonly ApiConnection _connection;
    private readonly ApiConnection _root;
    private readonly KeySet _keys;
    private readonly List<PrefixWatch> _watches = [];

    // Keys take their turns in a random order, so that an update does not meet the one before it at the same key.
    private readonly int[] _order;
    private long[] _revisions = [];
    private int _updates;

    public SteadyWorkload(ServerCluster cluster, int keys)
    {
        (_connection, _root) = (cluster.Connect(), cluster.ConnectAsRoot());
        (_keys, _order) = (new KeySet(keys, ValueBytes), [.. Enumerable.Range(0, keys).Shuffle()]);
        for (int watch = 0; watch < Watches; watch++)
            _watches.Add(new PrefixWatch(cluster.Connect()));
    }

    public async Task PrepareAsync()
    {
        _revisions = await _keys.FillAsync(_connection);
        foreach (PrefixWatch watch in _watches)
            await watch.StartAsync(new WatchCreateRequest { Key = KeySet.First, RangeEnd = KeySet.End, PrevKv = true });
    }

    /// <summary>One run, with a compaction in its middle. It ends when the watches have been told everything.</summary>
    public async Task<Sample> RunAsync(int perSecond, int seconds)
    {
        Task compaction = Task.CompletedTask;
        Sample sample = await OpenLoop.RunAsync(perSecond, seconds, number =>
        {
            if (number == perSecond * seconds / 2)
                compaction = CompactAsync();
            return number % 4 == 3 ? ReadAsync() : UpdateAsync(_order[_updates++ % _order.Length]);
        });
        await compaction;
        foreach (PrefixWatch watch in _watches)
            await watch.WaitForAsync(_updates);
        return sample;
    }

    public void Dispose()
    {
        foreach (PrefixWatch watch in _watches)
            watch.Dispose();
        _connection.Dispose();
        _root.Dispose();
    }

    private async Task CompactAsync()
    {
        // Watches need the revision before their next one, for its previous values.
        if (_watches.Min(watch => watch.Revision) is > 0 and var reported)
            await _root.Kv.CompactAsync(new CompactionRequest { Revision = reported });
    }

    private async Task ReadAsync()
    {
        if ((await _connection.GetAsync(_keys.AnyKey())).Kvs is not [{ Value.Length: ValueBytes }])
            throw new InvalidOperationException("A read did not find its object.");
    }

    // As Kubernetes does it: put if the object is unchanged, else read it and try again.
    private async Task UpdateAsync(int number)
    {
        TxnRequest request = _keys.Puts([number]);
        Compare unchanged = new() { Key = KeySet.Key(number), Target = Compare.Types.CompareTarget.Mod, ModRevision = _revisions[number] };
        request.Compare.Add(unchanged);
        request.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = unchanged.Key } });
        TxnResponse response;
        while (!(response = await _connection.Kv.TxnAsync(request)).Succeeded)
        {
            long found = response.Responses[0].ResponseRange.Kvs[0].ModRevision;
            unchanged.ModRevision = found != unchanged.ModRevision ? found : throw new InvalidOperationException("An update was refused in error.");
        }
        _revisions[number] = response.Header.Revision;
    }
}
