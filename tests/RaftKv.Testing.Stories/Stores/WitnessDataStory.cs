using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Recovery;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// Adds a witness to a cluster that has data. It must receive none unless its addition needs its vote. A witness whose role is committed must keep
/// no value, whatever it has received, and wherever it loses power.
/// </summary>
internal sealed class WitnessDataStory
{
    private const long Second = 1_000_000;

    private readonly SplittableRandom _random;
    private readonly StoreCluster _world;
    private readonly SimulatedNode _witness;
    private readonly byte[] _secret;
    private readonly bool _hasShortLogs;

    private WitnessDataStory(SplittableRandom random, int fullMembers, bool hasShortLogs)
    {
        (_random, _hasShortLogs) = (random, hasShortLogs);
        _world = new StoreCluster(random.Fork("cluster"), fullMembers, hasShortLogs);
        // Random bytes stay the same in compressed data.
        _secret = [.. Enumerable.Range(0, 32).Select(_ => (byte)random.Next(256))];
        Write();
        _witness = Cluster.AddNode();
    }

    /// <summary>A seed runs the plot with its remainder: an addition with or without the witness's vote, with or without a snapshot.</summary>
    public static int PlotCount => 4;

    private SimulatedCluster Cluster => _world.Cluster;

    private bool IsWitnessSettled => Cluster.Leader is { } leader && GrowingCluster.CommittedMembers(leader) is { } members && _witness.IsWorking
        && members.IsVoter(_witness.Id) && members.IncarnationOf(_witness.Id) == _witness.DiskIncarnation
        && _witness.Driver!.Commit == leader.Driver!.Commit;

    /// <summary>Returns the violation, or null.</summary>
    public static string? Run(ulong seed)
    {
        try
        {
            SplittableRandom random = new SplittableRandom(seed).Fork("witness data");
            bool needsVote = seed % (ulong)PlotCount >= 2;
            WitnessDataStory story = new(random, fullMembers: needsVote ? 2 + random.Next(2) : 1 + random.Next(4), hasShortLogs: seed % 2 == 1);
            if (needsVote)
                story.AddWithVote();
            else
                story.AddWithoutVote();
            return null;
        }
        catch (Exception failure) when (failure is SimulationException or RaftKvException)
        {
            return $"Data on a witness, seed {seed}: {failure.Message}";
        }
    }

    private void AddWithoutVote()
    {
        // The other voters are slow, so that the witness would have time to receive everything before its addition commits.
        SimulatedNode[] followers = [.. Cluster.Nodes.Where(node => node != _witness && node != Cluster.Leader)];
        Array.ForEach(followers, static node => node.Pause());
        RequestAddition();
        _world.Run(Second / 5);
        Array.ForEach(followers, static node => node.Resume());
        SettleWithoutData();
        if (Cluster.Nodes.Count == 2)
            return;
        _witness.Crash();
        Write();
        _world.Run(3 * Second);
        if (_random.Chance(0.5))
            _witness.Wipe(waits: true);
        _witness.Start();
        SettleWithoutData();
    }

    private void SettleWithoutData()
    {
        _witness.BeforeSnapshotInstall = () => Cluster.FirstViolation ??= new SimulationException("The witness has fetched the state.");
        long checkedWrites = -1;
        _world.RunUntil(() =>
        {
            if (checkedWrites != _witness.Disk.Writes && FindSecret() is { } file)
                throw new SimulationException($"The witness has received a value, although its vote was not needed: {file}");
            checkedWrites = _witness.Disk.Writes;
            return IsWitnessSettled;
        });
    }

    private void AddWithVote()
    {
        // Such a witness keeps its data, as those of release 0.10 do.
        _witness.Crash();
        _witness.IgnoresDataGaps = true;
        _witness.Start();
        Cluster.Nodes.First(node => node != _witness && node != Cluster.Leader).Crash();
        bool erasesAtOnce = _random.Chance(0.5);
        if (erasesAtOnce)
            RestartAsCurrentRelease();
        RequestAddition();
        _world.RunUntil(() => FindSecret() is not null);
        if (!erasesAtOnce)
        {
            _world.RunUntil(() => IsWitnessSettled);
            _world.Run(_random.Next(2 * Second));
            RestartAsCurrentRelease();
        }
        Cluster.Heal();
        for (int failure = _random.Next(4); failure > 0; failure--)
        {
            int operations = _random.Next(40);
            _witness.Disk.Faults = _ => operations-- == 0 ? DiskFault.Crash : DiskFault.None;
            _world.Run(_random.Next(Second));
            _witness.Disk.Faults = null;
            Cluster.Heal();
        }
        _world.RunUntil(() => IsWitnessSettled);
        _world.Run(5 * Second);
        if (FindSecret() is { } file)
            throw new SimulationException($"A witness whose role is committed keeps a value in {file}.");
        // It must still start, and stand in for a full member.
        _witness.Crash();
        _witness.Start();
        _world.RunUntil(() => IsWitnessSettled);
        Cluster.Nodes.First(node => node != _witness && node != Cluster.Leader).Crash();
        _world.Await(_world.StoreOf(Cluster.Leader!).PutAsync("last", _secret));
    }

    private void RestartAsCurrentRelease()
    {
        _witness.Crash();
        _witness.IgnoresDataGaps = false;
        _witness.Start();
    }

    // The change is forced, so that it is appended at once, whether or not the other voters respond. A sole voter's forced witness
    // would vote at once, and so be needed.
    private void RequestAddition()
    {
        MembershipChange addition = MembershipChange.AddWitness(_witness.Id, SimulatedCluster.AddressOf(_witness.Id));
        Cluster.Leader!.Change(Cluster.Options.Members > 1 ? addition.Force() : addition);
    }

    private void Write()
    {
        SimulatedNode leader = Cluster.Leader!;
        LogIndex lastIndex = leader.Driver!.Status.Last.Index;
        for (int i = 0; i < 8 || (_hasShortLogs && leader.Driver.Status.Base.Index <= lastIndex); i++)
            _world.Await(_world.StoreOf(leader).PutAsync($"key/{i % 16}", (byte[])[.. _secret, .. new byte[500]]));
    }

    private string? FindSecret() => _witness.Disk.Files().FirstOrDefault(path => _witness.Disk.ReadFile(path).AsSpan().IndexOf(_secret) >= 0);
}
