using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Objects.Upgrades;

/// <summary>
/// Upgrades and rolls back the members' banks at random, and ends with the third build everywhere. No acknowledged command may be lost, no failed
/// one may count, every result must hold, the sum must stay, and the migration must run exactly once.
/// </summary>
internal sealed class UpgradeWorkload : Workload
{
    private static readonly MvccOptions Files = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 2048, ReserveBytes = 0 };
    private static readonly KeyValueStoreOptions Limits = new() { RequestTimeout = TimeSpan.FromSeconds(2) };

    private readonly SortedDictionary<NodeId, Member> _members = [];
    private readonly SortedDictionary<NodeId, int> _builds = [];
    private readonly List<string> _acknowledged = [];
    private readonly List<string> _failed = [];
    private readonly Dictionary<string, int?> _results = [];
    private List<string> _seen = [];
    private int _commands;
    private int _newest = 1;
    private bool _isEnding;
    private bool _hasStaleReplica;

    /// <summary>How often each notable thing has happened, so that a test can tell that the runs are not trivial.</summary>
    public SortedDictionary<string, int> Counts { get; init; } = [];

    protected override int FormatMax => SimulatedBuildCatalog.KeyValueFormatMax;

    internal override IStateMachine Open(NodeId member, IStorageDirectory directory) =>
        new KeyValueStateMachine(directory, Files, wakesWatchesInline: true);

    internal override void Close(NodeId member, IStateMachine machine)
    {
        if (_members.Remove(member, out Member? open))
            _ = open.Store.DisposeAsync().AsTask();
        else
            ((KeyValueStateMachine)machine).Dispose();
    }

    internal override string Draw(SplittableRandom random, int members, long number)
    {
        string action = random.Chance(0.15) ? "deploy" : random.Chance(0.08) ? "snapshot" : random.Chance(0.03) ? "compact"
            : random.Chance(0.02) ? "revert" : "act";
        return FormattableString.Invariant($"c{1 + random.Next(4)} {1 + random.Next(members)} {action} {number}");
    }

    internal override Task ActAsync(string client, SimulatedNode node, string words, SplittableRandom random) =>
        TryAsync(node, member => words.Split(' ')[0] switch
        {
            "deploy" => Deploy(node, NextBuild(member.Build, random)),
            "revert" => RevertAsync(node),
            "snapshot" => SnapshotAsync(member.Bank),
            "compact" => member.Store.CompactAsync(member.Store.Status.Revision).AsTask(),
            _ => CreateTrustTracker(node) is { IsTrusted: true } trust ? ActAsync(member, trust, random) : Task.CompletedTask,
        });

    internal override Task WriteAsync(SimulatedNode node) => TryAsync(node, static member => member.Store.PutAsync("wake", "").AsTask());

    internal override async Task<bool> ProbeAsync(SimulatedNode node)
    {
        _isEnding = true;
        foreach (SimulatedNode other in Nodes.Where(static other => other.IsWorking))
            await Deploy(other, 3);
        return await TryAsync(node, static member => member.Store.PutAsync("probe", "").AsTask())
            && await TryAsync(node, member => QueryAsync(member.Bank, CreateTrustTracker(node))) && await WakeIdleAsync(node);
    }

    public override bool IsSettled() =>
        Nodes.Where(node => node.IsWorking && !IsDamaged(node)).All(node => Inspect(MemberOf(node).Bank, Describe) is not null);

    internal override void Check(SimulatedNode node)
    {
        BankReplica bank = MemberOf(node).Bank;
        if (!IsDamaged(node) && bank.Warning is { } warning && !warning.Contains("this build does not", StringComparison.Ordinal))
            throw new SimulationException($"Member {node.Id}: {warning}");
        Require(!_hasStaleReplica, "An idle replica has missed a command.");
        Inspect(bank, RequireSound);
    }

    // The simulator replaces the disk of a damaged member when this throws.
    internal override string Fingerprint(SimulatedNode node) => MemberOf(node).Damage is { } damage
        ? throw damage
        : Inspect(MemberOf(node).Bank, Describe) ?? FormattableString.Invariant($"no state on {node.Id}: {MemberOf(node).Bank.Fault?.Message}");

    private static void Require(bool holds, string broken)
    {
        if (!holds)
            throw new SimulationException(broken);
    }

    // All is on one thread, so a replica that can respond does so at once.
    private static string? Inspect(BankReplica bank, Func<Bank1, string> query)
    {
        Task<string> requested = bank.QueryAsync(query, serializable: true).AsTask();
        return !requested.IsCompleted || requested.Exception?.InnerException is RaftKvException ? null : requested.GetAwaiter().GetResult();
    }

    private static string RequireSound(Bank1 bank)
    {
        Require(bank.Accounts.Values.Sum() == Bank1.Total * bank.Unit(), "The sum has changed, or the migration has not run exactly once.");
        Require(bank.Notes.Distinct().Count() == bank.Notes.Count, "A command was applied twice.");
        return "";
    }

    private static string Describe(Bank1 bank) =>
        $"{string.Join(' ', bank.Accounts)} {string.Join(' ', bank.Notes)} {(bank as Bank2)?.Payments} {(bank as Bank2)?.Flags.Count}";

    private int NextBuild(int build, SplittableRandom random)
    {
        _newest = Math.Min(3, _newest + (random.Chance(0.3) ? 1 : 0));
        return _isEnding ? 3 : random.Chance(0.25) ? Math.Max(1, build - 1) : _newest;
    }

    private Task Deploy(SimulatedNode node, int build)
    {
        Member member = MemberOf(node);
        if (member.Build == build)
            return Task.CompletedTask;
        Count(build < member.Build ? "rollbacks" : "upgrades");
        member.Bank.Dispose();
        _members[node.Id] = member with { Build = _builds[node.Id] = build, Bank = BankReplica.Open(member.Store, build) };
        return Task.CompletedTask;
    }

    // The whole cluster returns to the first build, which must keep what it does not know.
    private async Task RevertAsync(SimulatedNode node)
    {
        await SnapshotAsync(MemberOf(node).Bank);
        if (_isEnding || !node.IsWorking)
            return;
        foreach (SimulatedNode other in Nodes.Where(static other => other.IsWorking))
            await Deploy(other, 1);
        await SnapshotAsync(MemberOf(node).Bank);
    }

    // The second object has had no command so far, so its replicas have stopped following the store.
    private async Task<bool> WakeIdleAsync(SimulatedNode node)
    {
        (string id, ResponseTrustTracker sender) = ($"{++_commands}", CreateTrustTracker(node));
        if (!await TryAsync(node, member => member.Idle.PayAsync(new Pay(id, "a", 1)).AsTask()))
            return false;
        // Members outside the healthy quorum may never respond.
        foreach ((SimulatedNode other, ResponseTrustTracker trust) in Nodes.Where(_ => sender.IsTrusted).Select(
            other => (other, CreateTrustTracker(other))).ToArray())
            _ = TryAsync(other, member => member.Idle.QueryAsync(bank => _hasStaleReplica |= trust.IsTrusted && !bank.Notes.Contains(id)).AsTask());
        return true;
    }

    private async Task SnapshotAsync(BankReplica bank)
    {
        try
        {
            await bank.SnapshotAsync();
        }
        catch (InvalidOperationException refused) when (refused.Message.Contains("this build does not", StringComparison.Ordinal))
        {
            Count("snapshots refused");
        }
    }

    private Task ActAsync(Member member, ResponseTrustTracker trust, SplittableRandom random)
    {
        (string id, string account) = ($"{++_commands}", $"a{random.Next(4)}");
        return random.Next(8) switch
        {
            0 => ExecuteAsync(member.Bank, trust, id, new Pay(id, account, -1)),
            1 or 2 when member.Build == 1 || random.Chance(0.1) => ExecuteAsync(member.Bank, trust, id, new Pay(id, account, 0)),
            1 or 2 => ExecuteAsync(member.Bank, trust, $"f{id}", new Flag($"f{id}")),
            3 or 4 => QueryAsync(member.Bank, trust),
            _ => ExecuteAsync(member.Bank, trust, id, new Pay(id, account, 1 + random.Next(9))),
        };
    }

    private async Task ExecuteAsync(BankReplica bank, ResponseTrustTracker trust, string id, object command)
    {
        try
        {
            int? result = command is Pay pay ? await bank.PayAsync(pay) : null;
            if (command is Flag flag)
                await bank.FlagAsync(flag);
            if (!trust.IsTrusted)
                return;
            _results[id] = result;
            _acknowledged.Add(id);
            Count(command is Flag ? "new commands" : "commands");
        }
        catch (RaftKvException lost) when (lost.Outcome == WriteOutcome.Applied && trust.IsTrusted)
        {
            _acknowledged.Add(id);
            Count("results lost");
        }
        catch (Exception failure) when (failure is ArgumentOutOfRangeException or RaftKvException { Outcome: WriteOutcome.NotApplied })
        {
            if (trust.IsTrusted)
                _failed.Add(id);
            Count(failure is RaftKvException { Error: var error } ? $"refused: {error}" : "thrown");
        }
    }

    private async Task QueryAsync(BankReplica bank, ResponseTrustTracker trust)
    {
        (string[] acknowledged, string[] failed) = ([.. _acknowledged], [.. _failed]);
        (List<string> notes, List<string>? flags, bool isMigrated) =
            await bank.QueryAsync(static state => (state.Notes.ToList(), (state as Bank2)?.Flags.ToList(), state.Unit() > 1));
        if (!trust.IsTrusted)
            return;
        HashSet<string> applied = [.. notes, .. flags ?? []];
        Require(acknowledged.All(id => applied.Contains(id) || (id[0] == 'f' && flags is null)), "An acknowledged command is lost.");
        Require(!applied.Overlaps(failed), $"Commands that failed have been applied: {string.Join(' ', applied.Intersect(failed))}.");
        Require(notes.Index().All(note => _results.GetValueOrDefault(note.Item, note.Index) == note.Index), "A reported result is wrong.");
        Require(_seen.Take(notes.Count).SequenceEqual(notes.Take(_seen.Count)), "A query has seen a command that does not count.");
        _seen = notes.Count > _seen.Count ? notes : _seen;
        if (isMigrated)
            Count("migrated queries");
    }

    private void Count(string what) => Counts[what] = Counts.GetValueOrDefault(what) + 1;

    private Member MemberOf(SimulatedNode node)
    {
        if (_members.TryGetValue(node.Id, out Member? known) && known.Requests == node.Requests)
            return known;
        KeyValueStore store = KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, Limits);
        int build = _isEnding ? 3 : _builds.GetValueOrDefault(node.Id, 1);
        return _members[node.Id] = new Member(node.Requests!, store, build, BankReplica.Open(store, build), BankReplica.Open(store, 1, "idle"));
    }

    // Ends with the response, or when the member's process is gone. A member whose state the simulator has distorted is not blamed for it.
    private async Task<bool> TryAsync(SimulatedNode node, Func<Member, Task> act)
    {
        if (!node.IsWorking)
            return false;
        ResponseTrustTracker trust = CreateTrustTracker(node);
        TaskCompletionSource over = new();
        void End() => over.TrySetResult();
        node.ProcessExited += End;
        Member member = MemberOf(node);
        Task requested = act(member);
        _ = requested.ContinueWith(_ => End(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        await over.Task;
        node.ProcessExited -= End;
        if (requested.Exception?.InnerException?.InnerException is StorageException damage and not StorageFullException)
            member.Damage ??= damage;
        if (requested.Exception?.InnerException is not (null or RaftKvException or CompactedException) && trust.IsTrusted)
            await requested;
        return requested.IsCompletedSuccessfully;
    }

    private sealed record Member(IRaftNode Requests, KeyValueStore Store, int Build, BankReplica Bank, BankReplica Idle)
    {
        public StorageException? Damage { get; set; }
    }
}
