using System.Buffers.Binary;
using RaftKv.Leases;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A client that holds a lease and renews it for a while, through one member after another. No member may expire the lease before its time to live
/// has passed, measured from the start of the last successful request.
/// </summary>
/// <param name="workload">The workload that runs the client.</param>
/// <param name="leaseId">The lease's ID, which is never reused.</param>
/// <param name="ttlMillis">The lease's time to live.</param>
internal sealed class LeaseRenewingClient(KeyValueWorkload workload, long leaseId, long ttlMillis)
{
    private const long PollMicros = 20_000;
    private const long RenewalLatenessMicrosMax = 300_000;
    private const long NeverRenewed = -1L << 60;
    private const byte LeaseBlobKind = 1;

    private readonly byte[] _leaseBlobName = LeaseBlobName(leaseId);

    // An applied index at which a member had the lease. Every member at or past that index must have it too.
    private LogIndex? _leaseFirstSeenAtIndex;

    // The start of the last successful grant or renewal. _fastestClockScale scales the lifetime by the fastest clock, as a real holder must allow for
    // drift.
    private long _lastRenewalStartMicros = NeverRenewed;
    private long _grantedTtlMicros;
    private double _fastestClockScale = 1;

    // Suspends the checks, because a diverged leader may expire leases wrongly.
    private bool _isExpiryCheckSuspended;

    /// <summary>The time until which the holder may assume that the lease is alive.</summary>
    public long ValidUntilMicros => _lastRenewalStartMicros + (long)(_grantedTtlMicros * _fastestClockScale);

    /// <summary>Whether a store still has any lease. At the end of a run, all must have expired.</summary>
    public static bool HasAnyLease(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        return view.ListBlobs([LeaseBlobKind], [], 1).Count > 0;
    }

    public async Task GrantAndRenewAsync(SimulatedNode node, SplittableRandom random)
    {
        bool isGranted = await GrantAsync(node).ConfigureAwait(false);
        for (int renewalsLeft = random.Next(6); isGranted && renewalsLeft > 0; renewalsLeft--)
        {
            await CheckAliveUntilAsync(workload.VirtualNowMicros + random.Next(ttlMillis * 900)).ConfigureAwait(false);
            node = workload.NextMember(node);
            await KeepAliveAsync(node).ConfigureAwait(false);
        }
        // Renew at the deadline or slightly after it, to race with the expiry.
        await CheckAliveUntilAsync(ValidUntilMicros + random.Next(RenewalLatenessMicrosMax)).ConfigureAwait(false);
        await KeepAliveAsync(workload.NextMember(node)).ConfigureAwait(false);
        await CheckAliveUntilAsync(ValidUntilMicros).ConfigureAwait(false);
    }

    public Task<bool> GrantAsync(SimulatedNode node) =>
        TryGrantOrRenewAsync(node, leases => leases.GrantAsync(TimeSpan.FromMilliseconds(ttlMillis), leaseId));

    public async Task KeepAliveAsync(SimulatedNode node)
    {
        if (node.IsWorking && workload.CreateTrustTracker(node).IsTrusted)
            await TryGrantOrRenewAsync(node, leases => leases.KeepAliveAsync(leaseId)).ConfigureAwait(false);
    }

    private async Task<bool> TryGrantOrRenewAsync(SimulatedNode node, Func<ILeases, ValueTask<LeaseGrant>> call)
    {
        long requestedAt = workload.VirtualNowMicros;
        ResponseTrustTracker trustTracker = workload.CreateTrustTracker(node);
        Task<LeaseGrant> grantTask = call(workload.StoreOf(node).Leases).AsTask();
        // The lifetime counts from the start of the request, so track the clocks while waiting.
        while (!grantTask.IsCompleted)
        {
            _fastestClockScale = Math.Min(_fastestClockScale, workload.FastestClockScale);
            await Task.WhenAny(grantTask, workload.PauseAsync(PollMicros)).ConfigureAwait(false);
        }
        if (!grantTask.IsCompletedSuccessfully)
        {
            Exception error = grantTask.Exception!.GetBaseException();
            _isExpiryCheckSuspended |= !workload.AreAllMembersTrusted;
            bool expiredEarly = error is RaftKvException { Error: RaftKvError.LeaseNotFound } && workload.VirtualNowMicros < ValidUntilMicros
                && !_isExpiryCheckSuspended;
            bool isExpected = !trustTracker.IsTrusted || (error is RaftKvException or ObjectDisposedException && !expiredEarly);
            return isExpected ? false : throw new SimulationException($"A request for lease {leaseId} failed unexpectedly: {error}");
        }
        if (!trustTracker.IsTrusted)
            return false;
        workload.Cluster.FeatureExercised?.Invoke(ExercisedFeature.Leases);
        _grantedTtlMicros = (long)(await grantTask.ConfigureAwait(false)).TimeToLive.TotalMicroseconds;
        (_lastRenewalStartMicros, _fastestClockScale) = (requestedAt, Math.Min(_fastestClockScale, workload.FastestClockScale));
        return true;
    }

    /// <summary>Waits, and checks that no member expires the lease early.</summary>
    public async Task CheckAliveUntilAsync(long untilMicros)
    {
        while (workload.VirtualNowMicros < untilMicros)
        {
            _fastestClockScale = Math.Min(_fastestClockScale, workload.FastestClockScale);
            if (workload.VirtualNowMicros < ValidUntilMicros)
                CheckNotExpired();
            await workload.PauseAsync(Math.Min(PollMicros, untilMicros - workload.VirtualNowMicros)).ConfigureAwait(false);
        }
    }

    private void CheckNotExpired()
    {
        _isExpiryCheckSuspended |= !workload.AreAllMembersTrusted;
        if (_isExpiryCheckSuspended)
            return;
        foreach (SimulatedNode node in workload.TrustedMembers())
        {
            KeyValueStateMachine machine = (KeyValueStateMachine)node.Machine!;
            LogIndex appliedIndex = machine.Applied.Index;
            try
            {
                using MvccReadTransaction view = machine.Store.BeginRead();
                if (view.GetBlob(_leaseBlobName) is not null)
                    _leaseFirstSeenAtIndex ??= appliedIndex;
                else if (appliedIndex >= _leaseFirstSeenAtIndex)
                    throw new SimulationException($"Member {node.Id} expired lease {leaseId} while its holder could still consider it valid.");
            }
            catch (StorageFailedException) when (node.Disk.IsOff)
            {
                // The member has lost power, and is checked again after its restart.
            }
        }
    }

    // The name of the lease's record, as specified in docs/format.md.
    private static byte[] LeaseBlobName(long leaseId)
    {
        byte[] name = new byte[9];
        name[0] = LeaseBlobKind;
        BinaryPrimitives.WriteInt64BigEndian(name.AsSpan(1), leaseId);
        return name;
    }
}
