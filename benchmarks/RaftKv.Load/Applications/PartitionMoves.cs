using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using RaftKv.Coordination;
using static RaftKv.Load.Applications.PartitionReplicas;

namespace RaftKv.Load.Applications;

/// <summary>How soon partitions run again after a stop or a crash, and how soon many settle. Three member processes have default options.</summary>
internal sealed class PartitionMoves : IDisposable
{
    private const int Count = 64;
    private const double TimeToLiveSeconds = 10;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(1);

    private readonly int[] _ports = Loopback.FreePorts(3);
    private readonly string _directory;
    private readonly Process[] _members;
    private readonly ConcurrentDictionary<string, Call> _callsByToken = [];
    private readonly ConcurrentQueue<Counters> _counters = [];
    private volatile int _leader;
    private int _lastReplica;

    private PartitionMoves(string directory)
    {
        _directory = directory;
        _members = [.. Enumerable.Range(0, _ports.Length).Select(StartMember)];
    }

    public void Dispose() => ChildProcess.Kill(_members);

    private async Task<IReadOnlyList<Figure>> MeasureAsync(int largeReplicaCount)
    {
        await FindLeaderAsync();
        int[] replicas = [.. Enumerable.Range(0, _members.Length).Select(member => StartReplica(member, "moves", Count))];
        await BalanceAsync(Count, replicas);
        long restartedAt = Stopwatch.GetTimestamp();
        for (int member = 0; member < replicas.Length; member++)
        {
            await _members[member].StandardInput.WriteLineAsync($"stop {replicas[member]}");
            await BalanceAsync(Count, [.. replicas.Except([replicas[member]])]);
            replicas[member] = StartReplica(member, "moves", Count);
            await BalanceAsync(Count, replicas);
        }
        double[] moves =
        [
            .. _callsByToken.Values.OrderBy(static call => call.StartedAt).GroupBy(static call => call.Index)
                .SelectMany(static calls => calls.Zip(calls.Skip(1))).Where(move => move.Second.StartedAt > restartedAt)
                .Select(static move => Stopwatch.GetElapsedTime(move.First.EndedAt!.Value, move.Second.StartedAt).TotalMilliseconds),
        ];
        double followerSeconds = await CrashAsync((await FindLeaderAsync() + 1) % _members.Length, replicas);
        double leaderSeconds = await CrashAsync(await FindLeaderAsync(), replicas);

        long startedAt = Stopwatch.GetTimestamp();
        int[] many = [.. Enumerable.Range(0, largeReplicaCount).Select(number => StartReplica(number % _members.Length, "many", 1024))];
        double settleSeconds = Stopwatch.GetElapsedTime(startedAt, await BalanceAsync(1024, many)).TotalSeconds;
        return
        [
            new Figure($"from a method's end to the next owner, median of {moves.Length} moves", Timing.Median(moves), "ms"),
            Figure.Below("the longest of them", moves.Max(), 1000, "ms"),
            Figure.Below("from a follower's crash until all partitions run", followerSeconds, TimeToLiveSeconds + 2, "s"),
            new Figure("from a leader's crash until all partitions run", leaderSeconds, "s"),
            Figure.Below($"1,024 partitions settle on {largeReplicaCount} replicas", settleSeconds, 5, "s"),
        ];
    }

    private async Task<IReadOnlyList<Figure>> MeasureJoinAsync()
    {
        const int count = Partitions.CountMax;
        int leader = await FindLeaderAsync();
        await _members[(leader + 1) % _members.Length].StandardInput.WriteLineAsync($"start-counted 1 {count}");
        await BalanceAsync(count, [1]);
        (Counters[] before, int callsBefore, long joinedAt) = (await CountAsync(), _callsByToken.Count, Stopwatch.GetTimestamp());
        await _members[(leader + 2) % _members.Length].StandardInput.WriteLineAsync($"start-counted 2 {count}");
        double settleSeconds = Stopwatch.GetElapsedTime(joinedAt, await BalanceAsync(count, [1, 2])).TotalSeconds;
        await Task.Delay(ShortTimeToLive, TimeProvider.System);
        Counters[] after = await CountAsync();
        // Each of the two replicas renews four times in a time to live.
        double usualRenewals = 2 * Math.Ceiling(4 * Stopwatch.GetElapsedTime(joinedAt) / ShortTimeToLive);
        return
        [
            new Figure("a second replica has its share of 4,096 partitions", settleSeconds, "s"),
            Figure.Below("renewals of both replicas", Growth(static one => one.Renewals), usualRenewals + 2, ""),
            new Figure("allocated by all members", Growth(static one => one.AllocatedBytes) / 1e6, "MB"),
            Figure.Below("methods started for 2,048 moves", _callsByToken.Count - callsBefore, (count / 2) + 1, ""),
            Figure.Below("unrelated locks of 2 s that were lost", Growth(static one => one.LostLocks), 1, ""),
            Figure.Below("elections", after.Max(static one => one.Term) - before.Max(static one => one.Term), 1, ""),
        ];

        long Growth(Func<Counters, long> counter) => after.Sum(counter) - before.Sum(counter);
    }

    private async Task<Counters[]> CountAsync()
    {
        _counters.Clear();
        Array.ForEach(_members, static member => member.StandardInput.WriteLine("count"));
        await UntilAsync(() => _counters.Count == _members.Length);
        return [.. _counters];
    }

    // Kills a member, and starts it again when the others have its partitions.
    private async Task<double> CrashAsync(int member, int[] replicas)
    {
        long crashedAt = Stopwatch.GetTimestamp();
        ChildProcess.Kill([_members[member]]);
        long balancedAt = await BalanceAsync(Count, [.. replicas.Except([replicas[member]])]);
        _members[member] = StartMember(member);
        replicas[member] = StartReplica(member, "moves", Count);
        await BalanceAsync(Count, replicas);
        return Stopwatch.GetElapsedTime(crashedAt, balancedAt).TotalSeconds;
    }

    // Returns when the last of the methods started.
    private async Task<long> BalanceAsync(int count, int[] replicas)
    {
        Call[] running = [];
        await UntilAsync(() =>
        {
            running = [.. _callsByToken.Values.Where(call => call.EndedAt is null && replicas.Contains(call.Replica))];
            int[] shares = [.. replicas.Select(replica => running.Count(call => call.Replica == replica))];
            return running.DistinctBy(static call => call.Index).Count() == count && running.Length == count && shares.Max() - shares.Min() <= 1;
        });
        return running.Max(static call => call.StartedAt);
    }

    private async Task<int> FindLeaderAsync()
    {
        _leader = -1;
        await UntilAsync(() =>
        {
            Array.ForEach(_members, static member => member.StandardInput.WriteLine("leader"));
            return _leader >= 0;
        });
        return _leader;
    }

    private static async Task UntilAsync(Func<bool> condition)
    {
        using CancellationTokenSource timeout = new(WaitLimit);
        while (!condition())
            await Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System, timeout.Token);
    }

    private int StartReplica(int member, string name, int count)
    {
        _members[member].StandardInput.WriteLine($"start {++_lastReplica} {name} {count}");
        return _lastReplica;
    }

    private Process StartMember(int member)
    {
        Process process = Start(member, _ports, _directory);
        process.OutputDataReceived += (_, line) => Record(line.Data?.Split(' ') ?? []);
        process.BeginOutputReadLine();
        return process;
    }

    private void Record(string[] words)
    {
        if (words is ["leader", var member])
            _leader = Number(member);
        else if (words is ["counted", var renewals, var allocated, var term, var lostLocks])
            _counters.Enqueue(new Counters(Number(renewals), long.Parse(allocated, CultureInfo.InvariantCulture), Number(term), Number(lostLocks)));
        else if (words is ["started", var token, var replica, var index, var startedAt])
            _callsByToken[token] = new Call(Number(replica), Number(index), long.Parse(startedAt, CultureInfo.InvariantCulture), EndedAt: null);
        else if (words is ["ended", var endedToken, _, _, var endedAt])
            _callsByToken[endedToken] = _callsByToken[endedToken] with { EndedAt = long.Parse(endedAt, CultureInfo.InvariantCulture) };
    }

    private sealed record Call(int Replica, int Index, long StartedAt, long? EndedAt);

    private sealed record Counters(long Renewals, long AllocatedBytes, long Term, long LostLocks);

    private sealed class JoinMeasurement : IMeasurement
    {
        public string Name => "partition-join";

        public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
        {
            using PartitionMoves moves = new(directory);
            return await moves.MeasureJoinAsync();
        }
    }

    private sealed class Measurement : IMeasurement
    {
        public string Name => "partitions";

        public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
        {
            using PartitionMoves moves = new(directory);
            return await moves.MeasureAsync(options.ReplicaCount);
        }
    }
}
