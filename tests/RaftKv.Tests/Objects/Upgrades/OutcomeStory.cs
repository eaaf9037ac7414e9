using RaftKv.Backups;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Objects.Upgrades;

/// <summary>
/// Three replicas run builds that disagree about a command and cannot be told apart. In each round one of them is paused, killed or closed among its
/// calls, and stays so until the others have served theirs. Then the backups are restored, and another build opens them.
/// At last, a build that changes the effect of every command replaces the replicas one by one.
/// </summary>
/// <remarks>
/// Every result must agree with the final state. A healthy replica must serve every call, with one exception that no protocol avoids: a disputed
/// command has succeeded, no snapshot includes it, and no running replica has a build that can apply it.
/// </remarks>
internal sealed class OutcomeStory : IDisposable
{
    private const int Rounds = 4;
    private const int CallsPerPhase = 6;
    private const long ServiceMicrosMax = 4_000_000;

    // Restoring takes most of the time, so only some seeds restore every revision.
    private const ulong SeedsPerWholeRestore = 20;
    private const int SampledRevisions = 3;

    private static readonly ObjectKeyLayout Keys = new("journal");

    private readonly SimulatedCluster _cluster;
    private readonly SimulatedBackupEnvironment _site;
    private readonly SplittableRandom _random;
    private readonly SortedDictionary<NodeId, Member> _members = [];
    private readonly SortedDictionary<string, int> _counts;
    private readonly List<Call> _calls = [];
    private readonly ulong _seed;

    private OutcomeStory(ulong seed, SortedDictionary<string, int> counts)
    {
        _cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = seed,
            Members = 3,
            Formats = SimulatedBuildCatalog.SupportedFormatsOf(SimulatedBuildCatalog.LastBuild, 1, SimulatedBuildCatalog.KeyValueFormatMax),
            OpenMachine = (_, directory) => new KeyValueStateMachine(directory, ExpectedStateLedger.StoreOptions, wakesWatchesInline: true),
        });
        SimulatedBackupTarget target = new(_cluster.Random.Fork("target"));
        _site = new SimulatedBackupEnvironment(
            _cluster, target, new ExpectedStateLedger(null), new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero));
        (_seed, _counts, _random) = (seed, counts, _cluster.Random.Fork("story"));
    }

    /// <param name="seed">Decides the run.</param>
    /// <param name="counts">Receives how often each notable thing has happened.</param>
    /// <returns>What went wrong; null if nothing did.</returns>
    public static string? Run(ulong seed, SortedDictionary<string, int>? counts = null)
    {
        using OutcomeStory story = new(seed, counts ?? []);
        try
        {
            story.Run();
            return null;
        }
        catch (Exception broken) when (broken is SimulationException or RaftKvException)
        {
            return broken.Message;
        }
    }

    public void Dispose()
    {
        foreach (Member member in _members.Values)
        {
            member.Node.Crash();
            _ = member.Store.DisposeAsync().AsTask();
        }
    }

    private static void Require(bool holds, string broken)
    {
        if (!holds)
            throw new SimulationException(broken);
    }

    private static T Await<T>(SimulatedCluster cluster, ValueTask<T> call)
    {
        Task<T> task = call.AsTask();
        cluster.RunUntil(() => task.IsCompleted);
        return task.GetAwaiter().GetResult();
    }

    private static ValueTask<int[]> ReadAsync(ReplicatedObject<Journal> replica) => replica.QueryAsync(static journal => journal.Ids.ToArray());

    private static void Kill(Member victim)
    {
        victim.Node.Kill();
        _ = victim.Store.DisposeAsync().AsTask();
    }

    private static void Check(Call call, int[] state)
    {
        if (call.Seen is { } seen)
        {
            Require(state.Take(seen.Length).SequenceEqual(seen), $"Query {call.Id} has seen a command that does not count.");
            Require(!call.Acknowledged.Except(seen).Any(), $"Query {call.Id} has missed an acknowledged command.");
        }
        int index = Array.IndexOf(state, call.Id);
        Require(index == Array.LastIndexOf(state, call.Id), $"Command {call.Id} was applied twice.");
        Require(call.Result is null || call.Result == index, $"Command {call.Id} returned {call.Result}, and its index is {index}.");
        bool? counts = call.Failure switch
        {
            ArgumentOutOfRangeException or RaftKvException { Outcome: WriteOutcome.NotApplied } => false,
            RaftKvException { Outcome: WriteOutcome.Applied } => true,
            _ => null,
        };
        Require(counts is null || counts == index >= 0, $"Command {call.Id} has the index {index} after: {call.Failure?.Message}");
    }

    private void Run()
    {
        _cluster.RunUntil(() => _cluster.Nodes.All(static node => node.Requests?.Status.ActiveFormat == node.ProcessSupportedFormats.Max));
        foreach (SimulatedNode node in _cluster.Nodes)
            Start(node);
        for (int round = 0; round < Rounds; round++)
            RunRound(_members[_cluster.Nodes[_random.Next(3)].Id]);

        // One fixed replica is enough for all to catch up.
        _members.Values.First().Deploy(isFixed: true);
        _cluster.RunUntil(() => _members.Values.All(static member => member.Replica.Fault is null) && _calls.All(static call => call.IsOver));
        int[] final = Await(_cluster, ReadAsync(_members.Values.First().Replica));
        foreach (Member member in _members.Values)
        {
            Require(Await(_cluster, ReadAsync(member.Replica)).SequenceEqual(final), "The replicas end with different states.");
            Require(member.Replica.Warning is null, $"A replica warns: {member.Replica.Warning}");
        }
        _calls.ForEach(call => Check(call, final));
        foreach (Call call in _calls.Where(static call => call.IsHealthy))
            CheckService(call, final);
        CheckRestores(final);
        CheckRollout();
    }

    private void CheckRollout()
    {
        Member[] members = [.. _members.Values.OrderBy(_ => _random.Next(1000))];
        Member sender = members[_random.Next(members.Length)];
        Post(sender);
        int[] acknowledged = Await(_cluster, ReadAsync(sender.Replica));
        foreach (Member old in members)
        {
            if (_random.Chance(0.3))
                Await(old.Replica.SnapshotBeforeStopAsync(default));
            Kill(old);
            old.Node.Start();
            _cluster.RunUntil(() => old.Node.IsWorking);
            Start(old.Node, fee: 1);
            ReplicatedObject<Journal> changed = _members[old.Node.Id].Replica;
            Require(Await(_cluster, ReadAsync(changed)).SequenceEqual(acknowledged), "A replay has changed acknowledged commands.");
            if (old == members[^1] || _random.Chance(0.5))
                continue;
            Post(members[^1]);
            acknowledged = Await(_cluster, ReadAsync(members[^1].Replica));
            Await(changed.SnapshotAsync());
            Require(Await(_cluster, ReadAsync(members[^1].Replica)).SequenceEqual(acknowledged), "A snapshot has changed acknowledged commands.");
        }
        Count("rollouts");

        void Post(Member member) => Await(_cluster, member.Replica.ExecuteAsync<int>(new Posting(-1, PostingKind.Valid)));
    }

    private void Await(Task call)
    {
        _cluster.RunUntil(() => call.IsCompleted);
        call.GetAwaiter().GetResult();
    }

    private void Start(SimulatedNode node, int fee = 0)
    {
        BackupOptions backup = _site.CreateBackupOptions(node) with { FullInterval = TimeSpan.FromHours(1) };
        KeyValueStore store = KeyValueStore.Over(
            node.Requests!, (KeyValueStateMachine)node.Machine!,
            new KeyValueStoreOptions { Backup = backup, TimeProvider = _site.CreateClock(node) });
        _members[node.Id] = new Member(node, store, isFixed: _random.Chance(0.5), fee);
    }

    private void RunRound(Member victim)
    {
        int first = _calls.Count;
        Member[] healthy = [.. _members.Values.Where(member => member != victim)];
        Send([.. _members.Values, victim]);
        string fault = ((string[])["paused", "killed", "closed"])[_random.Next(3)];
        Count(_calls.Exists(call => call.Member == victim && !call.IsOver) ? $"{fault} senders" : "idle victims");
        if (fault == "paused")
            victim.Node.Pause();
        else if (fault == "closed")
            victim.Replica.Dispose();
        else
            Kill(victim);
        Send(healthy);
        Call[] served = [.. _calls.Skip(first).Where(call => call.Member != victim)];
        _cluster.RunUntil(() => served.All(static call => call.IsOver));
        int[] unsupported = healthy.Any(static member => member.IsFixed) ? [] : [.. FindDisputedAfterSnapshot(healthy[0].Store)];
        foreach (Call call in served)
            (call.IsHealthy, call.Unsupported, call.LastOfRound) = (true, unsupported, _calls.Count);

        if (fault == "paused")
        {
            victim.Node.Resume();
        }
        else if (fault == "closed")
        {
            victim.Deploy(isFixed: _random.Chance(0.5));
        }
        else
        {
            victim.Node.Start();
            _cluster.RunUntil(() => victim.Node.IsWorking);
            Start(victim.Node);
        }
        // A replica that had no help resumes within two ticks.
        _cluster.Run(_members.Values.Any(static member => member.Replica.Fault is not null) ? 3_000_000 : _random.Next(300_000));
    }

    private IEnumerable<int> FindDisputedAfterSnapshot(KeyValueStore store)
    {
        long snapshot = Await(_cluster, store.GetAsync(Keys.SnapshotHeaderKey.Start)) is { } header
            ? ObjectSnapshotHeader.Decode(header).CheckpointRevision
            : 0;
        return Await(_cluster, store.RangeAsync(Keys.EntryKeys)).Items.Where(entry => entry.ModRevision > snapshot)
            .SelectMany(static entry => ObjectLogEntry.Decode(entry).Commands)
            .Select(static command => ((Posting)new JournalBuild(IsFixed: true).ReadCommand(command.Span)).Id)
            .Where(id => _calls[id].Kind == PostingKind.Disputed);
    }

    private void Send(Member[] members)
    {
        for (int i = 0; i < CallsPerPhase; i++)
        {
            Call call = new(members[_random.Next(members.Length)], _calls.Count, _random.Chance(0.25) ? null : (PostingKind)_random.Next(4));
            _calls.Add(call);
            if (_random.Chance(0.05))
                _ = call.Member.Replica.SnapshotAsync();
            _ = CallAsync(call);
            _cluster.Run(_random.Next(_random.Chance(0.7) ? 2_000 : 30_000));
        }
    }

    private async Task CallAsync(Call call)
    {
        (long since, ReplicatedObject<Journal> replica) = (_cluster.NowMicros, call.Member.Replica);
        call.Acknowledged = [.. _calls.Where(static other => other.Result is not null).Select(static other => other.Id)];
        try
        {
            if (call.Kind is { } kind)
                call.Result = await replica.ExecuteAsync<int>(new Posting(call.Id, kind)).AsTask().ConfigureAwait(false);
            else
                call.Seen = await ReadAsync(replica).AsTask().ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is RaftKvException or ArgumentOutOfRangeException)
        {
            call.Failure = failure;
        }
        (call.Micros, call.Revision) = (_cluster.NowMicros - since, call.Member.Revision);
    }

    private void CheckService(Call call, int[] final)
    {
        // A command that throws in every build gives its own exception, whichever replica has recorded the failure.
        string? outcome = call.Failure switch
        {
            null => call.Kind == PostingKind.Disputed ? "disputed successes" : "results",
            ArgumentOutOfRangeException => "thrown",
            RaftKvException { Outcome: WriteOutcome.Applied } when !call.WasFixed => "results lost",
            RaftKvException { Outcome: WriteOutcome.NotApplied, Error: RaftKvError.Unspecified }
                when call.Kind == PostingKind.Disputed || (!call.WasFixed && HasDisputedSuccess(final, call.LastOfRound)) => "overruled",
            _ => null,
        };
        bool isServed = outcome is not null && call.Micros <= ServiceMicrosMax;
        Require(
            isServed || call.Unsupported.Any(final.Contains),
            $"Call {call.Id} ({call.Kind}) on the healthy member {call.Member.Node.Id} ended after {call.Micros} us: {call.Failure?.Message}");
        Count(isServed ? outcome! : "calls without a fixed build");
    }

    private bool HasDisputedSuccess(int[] state, int before) => state.Any(id => id < before && _calls[id].Kind == PostingKind.Disputed);

    private void CheckRestores(int[] final)
    {
        RestoreChecker check = new(_site, _random);
        long last = _members.Values.Max(static member => member.Revision);
        BackupRange? range = null;
        for (int i = 0; i < 100 && !(range?.LastRevision >= last); i++)
        {
            _cluster.Run(500_000);
            range = check.RestoreOptionsForThisCluster is not null && check.BuildReport().Ranges is [.., var newest] ? newest : null;
        }
        Require(range?.LastRevision >= last, "The cluster saves no backup.");
        bool isWhole = _seed % SeedsPerWholeRestore == 0;
        long from = range!.FirstRevision + (isWhole ? 0 : _random.Next(range.LastRevision - range.FirstRevision + 1));
        for (long revision = from; revision <= Math.Min(range.LastRevision, isWhole ? last : from + SampledRevisions - 1); revision++)
        {
            using RestoredCluster restored =
                RestoredCluster.FromRestorePoint(
                    "restored", check.FindRestorePoint(check.RestoreOptionsForThisCluster! with { Revision = revision }), _site, _random);
            KeyValueStore store = KeyValueStore.Over(restored.Node.Requests!, restored.Machine, new KeyValueStoreOptions());
            using ReplicatedObject<Journal> replica = new RecompiledBuild(HasDisputedSuccess(final, _calls.Count) || _random.Chance(0.5)).Open(store);
            int[] state = Await(restored.Environment.Cluster, ReadAsync(replica));
            foreach (Call call in _calls.Where(call => call.Revision <= revision))
                Check(call, state);
            int index = Await(restored.Environment.Cluster, replica.ExecuteAsync<int>(new Posting(-1, PostingKind.Valid)));
            Require(index == state.Length, $"The state of revision {revision} has changed after a query.");
            Count("restores");
        }
    }

    private void Count(string what) => _counts[what] = _counts.GetValueOrDefault(what) + 1;

    private sealed class Member(SimulatedNode node, KeyValueStore store, bool isFixed, int fee)
    {
        private readonly KeyValueStateMachine _machine = (KeyValueStateMachine)node.Machine!;

        public SimulatedNode Node => node;

        public KeyValueStore Store => store;

        public bool IsFixed { get; private set; } = isFixed;

        public ReplicatedObject<Journal> Replica { get; private set; } = new JournalBuild(isFixed, fee).Open(store);

        /// <summary>The revision of its store; the largest number if its process has ended.</summary>
        public long Revision => node.Machine == _machine ? _machine.Store.Revision : long.MaxValue;

        public void Deploy(bool isFixed)
        {
            Replica.Dispose();
            (IsFixed, Replica) = (isFixed, new JournalBuild(isFixed).Open(store));
        }
    }

    /// <summary>A command, or a query if it has no kind.</summary>
    private sealed record Call(Member Member, int Id, PostingKind? Kind)
    {
        public bool WasFixed { get; } = Member.IsFixed;

        /// <summary>The commands that were acknowledged before the call.</summary>
        public int[] Acknowledged { get; set; } = [];

        public int? Result { get; set; }

        public int[]? Seen { get; set; }

        public Exception? Failure { get; set; }

        public long? Micros { get; set; }

        public bool IsOver => Micros is not null;

        /// <summary>The revision of its member when it ended.</summary>
        public long Revision { get; set; }

        public bool IsHealthy { get; set; }

        /// <summary>The commands after the snapshot that no healthy replica could apply during its round.</summary>
        public int[] Unsupported { get; set; } = [];

        /// <summary>The number of calls at the end of its round.</summary>
        public int LastOfRound { get; set; }
    }
}
