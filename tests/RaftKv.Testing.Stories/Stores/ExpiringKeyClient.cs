using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A client that puts a key with a <see cref="PutOptions.TimeToLive"/>. No member may delete the key until that time has passed since the write,
/// however long the call was delayed. At the end of the run, the key must be gone.
/// </summary>
internal sealed class ExpiringKeyClient(KeyValueWorkload workload, string keySuffix, long ttlMillis)
{
    /// <summary>The prefix of these keys.</summary>
    public const string KeyPrefix = "~expiring/";

    private const long PollMicros = 20_000;

    // Shorter than any request timeout. If a call returns more than this long after its write, it may have failed to renew the lease.
    private const long RenewalMicrosMax = 400_000;

    private readonly byte[] _key = KeyRange.ToUtf8(KeyPrefix + keySuffix);

    // The last time at which no member had the key, and the revision that wrote it.
    private long _keyLastAbsentAt = workload.VirtualNowMicros;
    private long? _keyRevision;

    // Leases expire by the leader's clock, so scale by the fastest clock. The check is suspended if a leader has diverged, because it may expire any
    // lease.
    private double _fastestClockScale = 1;
    private bool _isExpiryCheckSuspended;

    /// <summary>Adds these clients to half of the random scenarios. They come in bursts, so that they share leases.</summary>
    public static Scenario AddExpirySteps(Scenario scenario)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("expiring");
        if (random.Chance(0.5))
            return scenario;
        List<ScenarioStep> steps = [.. scenario.Steps];
        for (long atMicros = random.Next(1_000_000L); atMicros < scenario.RunMicros; atMicros += 1 + random.Next(1_500_000L))
        {
            (int member, int ttlMillis) = (1 + random.Next(scenario.Members), 1 + random.Next(3000));
            for (int stepsLeft = random.Next(3); stepsLeft >= 0 && atMicros < scenario.RunMicros; stepsLeft--, atMicros += 1 + random.Next(200_000L))
            {
                ttlMillis = random.Chance(0.3) ? 1 + random.Next(3000) : ttlMillis;
                steps.Add(new ScenarioStep(atMicros, FormattableString.Invariant($"do e{steps.Count} {member} expire {steps.Count} {ttlMillis}")));
            }
        }
        return scenario.With([.. steps.OrderBy(step => step.AtMicros)]);
    }

    public async Task PutAndCheckLifetimeAsync(SimulatedNode node, SplittableRandom random)
    {
        if (!node.IsWorking)
            return;
        (KeyValueStore store, long startMicros) = (workload.StoreOf(node), workload.VirtualNowMicros);
        PutOptions options = new() { TimeToLive = TimeSpan.FromMilliseconds(ttlMillis) };
        Transaction innerTransaction = Transaction.When(Compare.Version(KeyPrefix + keySuffix).Greater(0)).Else(
            Operation.Put(KeyPrefix + keySuffix, "", options));
        Task putTask = random.Chance(0.5)
            ? store.PutAsync(KeyPrefix + keySuffix, "", options).AsTask()
            : store.TransactAsync(Transaction.Always(Operation.Nested(innerTransaction))).AsTask();
        for (Task putOrExitTask = KeyValueWorkload.WaitForTaskOrProcessExitAsync(putTask, node); !putOrExitTask.IsCompleted;)
        {
            _ = FindMemberThatDeletedKey();
            await Task.WhenAny(putOrExitTask, workload.PauseAsync(PollMicros)).ConfigureAwait(false);
        }
        _ = FindMemberThatDeletedKey();
        if (putTask.Exception?.GetBaseException() is { } error && !_isExpiryCheckSuspended
            && error is not (ObjectDisposedException or RaftKvException { Error: not RaftKvError.LeaseNotFound }))
        {
            throw new SimulationException($"The put of {KeyPrefix}{keySuffix} was refused: {error}");
        }
        bool isLifetimeGuaranteed = putTask.IsCompletedSuccessfully && node.IsWorking && node.Requests is not null && workload.StoreOf(node) == store
            && store.Status.Fault is null && workload.VirtualNowMicros - _keyLastAbsentAt < RenewalMicrosMax
            && workload.VirtualNowMicros < startMicros + GuaranteedLifetimeMicros;
        // The write has happened, even if the only member that applied it crashes, and the others lag.
        long keyLastAbsentAt = _keyLastAbsentAt;
        while (isLifetimeGuaranteed && !_isExpiryCheckSuspended && workload.VirtualNowMicros < keyLastAbsentAt + GuaranteedLifetimeMicros)
        {
            if (FindMemberThatDeletedKey() is { } member && !_isExpiryCheckSuspended
                && workload.VirtualNowMicros < keyLastAbsentAt + GuaranteedLifetimeMicros)
                throw new SimulationException(
                    $"Member {member} deleted {KeyPrefix}{keySuffix} before its time to live of {ttlMillis} ms had passed.");
            await workload.PauseAsync(PollMicros).ConfigureAwait(false);
        }
    }

    private long GuaranteedLifetimeMicros => (long)(ttlMillis * 1000 * _fastestClockScale);

    // Returns a member that has applied the write and no longer has the key.
    private NodeId? FindMemberThatDeletedKey()
    {
        _fastestClockScale = Math.Min(_fastestClockScale, workload.FastestClockScale);
        // Suspend the check if a majority of the wall clocks has jumped, because a new leader mistakes that for downtime. The number of voters
        // changes during a run, and can be one.
        int jumpedClockCount = workload.Cluster.Nodes.Count(static node => node.Conditions.WallClockAheadMicros != 0);
        int? voterCount = workload.Cluster.Leader?.Requests!.Status.Raft.Configuration.Voters.Length;
        _isExpiryCheckSuspended |= !workload.AreAllMembersTrusted || 2 * jumpedClockCount > voterCount;
        foreach (SimulatedNode node in workload.TrustedMembers())
        {
            try
            {
                using MvccReadTransaction view = ((KeyValueStateMachine)node.Machine!).Store.BeginRead();
                if (view.Get(_key) is { } pair)
                    _keyRevision ??= pair.ModRevision;
                else if (view.Revision >= _keyRevision)
                    return node.Id;
            }
            catch (StorageFailedException) when (node.Disk.IsOff)
            {
                // The power failed during this read, so it is unknown whether the member had the key.
                _isExpiryCheckSuspended = true;
            }
        }
        // Advance the time only if all members were read. A damaged member is not read, but it may have applied the write and responded.
        if (_keyRevision is null && workload.AreAllMembersReadable)
            _keyLastAbsentAt = workload.VirtualNowMicros;
        return null;
    }
}
