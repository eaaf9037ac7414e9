namespace RaftKv.Coordination;

/// <summary>Decides from the older keys of a wait queue whether a waiter may proceed, or which change it must wait for.</summary>
internal abstract class AcquisitionRule
{
    private static readonly byte[] SharedLockMarker = "shared"u8.ToArray();

    /// <summary>One holder at a time, in arrival order.</summary>
    public static AcquisitionRule Exclusive { get; } = new ExclusiveLockRule();

    /// <summary>Any number of holders with this rule, unless an older key belongs to a caller with another rule.</summary>
    public static AcquisitionRule Shared { get; } = new SharedLockRule();

    /// <summary>Any number of holders, without waiting.</summary>
    public static AcquisitionRule Unlimited { get; } = new UnlimitedHoldersRule();

    /// <summary>The value of a caller's key. Clients that do not know the value treat the caller as exclusive.</summary>
    public virtual ReadOnlyMemory<byte> WaiterKeyValue => default;

    /// <summary>What precedes the lease ID in a caller's key. If it is not empty, the caller does not read other keys with this prefix.</summary>
    public virtual string LeaseIdPrefix => "";

    /// <summary>Whether the rule needs the values of the older keys.</summary>
    public virtual bool NeedsPredecessorValues => false;

    /// <summary>The number of slots of a semaphore, or null for other rules.</summary>
    public virtual int? HolderLimit => null;

    /// <summary>The kind of <see cref="LeaseUse"/> that operators see.</summary>
    public string Kind => HolderLimit is not null ? LeaseUse.SemaphoreKind : this == Unlimited ? LeaseUse.ServiceKind : LeaseUse.LockKind;

    /// <summary>How many older keys usually suffice for <see cref="CanDecideFromPredecessors"/>.</summary>
    public virtual int PredecessorPageSize => 1;

    /// <summary>A limited number of holders, in arrival order.</summary>
    public static AcquisitionRule WithHolderLimit(int holdersMax) => new LimitedHoldersRule(holdersMax);

    /// <summary>Whether a lock's contender is a shared one.</summary>
    public static bool HasSharedLockValue(KeyValue pair) => pair.Value.Span.SequenceEqual(SharedLockMarker);

    /// <summary>Whether a key under a name of the given length can only be that of a shared lock, and not that of a candidate or service.</summary>
    public static bool IsSharedLockKey(KeyValue pair, int nameBytes) =>
        HasSharedLockValue(pair) && pair.Key.Span[(nameBytes + 1)..].StartsWith(KeyRange.ToUtf8(Shared.LeaseIdPrefix));

    /// <summary>Whether a new caller may proceed without reading the wait queue, given its length including that caller.</summary>
    public abstract bool AdmitsImmediately(long queueLength);

    /// <summary>
    /// Whether the newest of the older keys determine the result of <see cref="FindChangeToAwait"/>, so that the rest need not be read.
    /// </summary>
    public virtual bool CanDecideFromPredecessors(IReadOnlyList<KeyValue> predecessors) => predecessors.Count >= PredecessorPageSize;

    /// <summary>Whether a caller that may proceed after reading the queue must first rewrite its key, as a signal to later callers.</summary>
    public virtual bool MustSignalSuccessor => false;

    /// <summary>The change to wait for, or null if the caller may proceed.</summary>
    /// <param name="queueRange">The range of the wait queue.</param>
    /// <param name="predecessors">The older keys, newest first.</param>
    public abstract AwaitedKeyChange? FindChangeToAwait(KeyRange queueRange, IReadOnlyList<KeyValue> predecessors);

    /// <summary>The change that a semaphore's caller waits for, or null if it may proceed.</summary>
    /// <remarks>
    /// Any holder may leave first, so the first waiter watches the whole queue. Each later waiter watches only its predecessor's key, which the
    /// predecessor rewrites when it acquires a slot.
    /// </remarks>
    /// <param name="queueRange">The range of the wait queue.</param>
    /// <param name="predecessors">The older keys, newest first. Only the first is used.</param>
    /// <param name="olderCount">The number of older keys.</param>
    /// <param name="holdersMax">The number of slots.</param>
    public static AwaitedKeyChange? FindSlotChangeToAwait(
        KeyRange queueRange, IReadOnlyList<KeyValue> predecessors, long olderCount, int holdersMax) =>
        olderCount < holdersMax ? null
        : olderCount == holdersMax ? new AwaitedKeyChange(queueRange, OnlyDeletes: true, predecessors[0])
        : new AwaitedKeyChange(KeyRange.Single(predecessors[0].Key), OnlyDeletes: false, predecessors[0]);

    /// <summary>A change to wait for, and the key that blocks the caller.</summary>
    internal sealed record AwaitedKeyChange(KeyRange Keys, bool OnlyDeletes, KeyValue Blocker)
    {
        /// <summary>Whether the caller waits only for the deletion of that key.</summary>
        public bool IsSingleKeyDeletion => OnlyDeletes && Keys.IsSingle;
    }

    private static AwaitedKeyChange? UntilDeleted(KeyValue? blocker) =>
        blocker is null ? null : new AwaitedKeyChange(KeyRange.Single(blocker.Key), OnlyDeletes: true, blocker);

    private sealed class ExclusiveLockRule : AcquisitionRule
    {
        public override bool AdmitsImmediately(long queueLength) => queueLength == 1;

        // The predecessor may give up while older keys remain, so the wait queue is read again after its deletion.
        public override AwaitedKeyChange? FindChangeToAwait(KeyRange queueRange, IReadOnlyList<KeyValue> predecessors) =>
            UntilDeleted(predecessors.Count == 0 ? null : predecessors[0]);
    }

    // Only exclusive callers block a shared one. Shared keys have a prefix, so that a caller can skip all of them. Earlier releases write shared
    // keys without it, so the values of the other keys still count.
    private sealed class SharedLockRule : AcquisitionRule
    {
        public override ReadOnlyMemory<byte> WaiterKeyValue => SharedLockMarker;

        // Every release ignores leading zeros in a lease ID. An ID that another client has padded to 16 digits has fewer.
        public override string LeaseIdPrefix => "0000000000000000";

        public override bool NeedsPredecessorValues => true;

        public override bool AdmitsImmediately(long queueLength) => queueLength == 1;

        public override bool CanDecideFromPredecessors(IReadOnlyList<KeyValue> predecessors) => predecessors.Any(IsExclusive);

        public override AwaitedKeyChange? FindChangeToAwait(KeyRange queueRange, IReadOnlyList<KeyValue> predecessors) =>
            UntilDeleted(predecessors.FirstOrDefault(IsExclusive));

        private static bool IsExclusive(KeyValue pair) => !HasSharedLockValue(pair);
    }

    private sealed class UnlimitedHoldersRule : AcquisitionRule
    {
        public override bool AdmitsImmediately(long queueLength) => true;

        public override AwaitedKeyChange? FindChangeToAwait(KeyRange queueRange, IReadOnlyList<KeyValue> predecessors) => null;
    }

    private sealed class LimitedHoldersRule(int holdersMax) : AcquisitionRule
    {
        public override int? HolderLimit => holdersMax;

        public override int PredecessorPageSize => (int)Math.Min(int.MaxValue, holdersMax + 1L);

        public override bool AdmitsImmediately(long queueLength) => queueLength <= holdersMax;

        public override bool MustSignalSuccessor => true;

        public override AwaitedKeyChange? FindChangeToAwait(KeyRange queueRange, IReadOnlyList<KeyValue> predecessors) =>
            FindSlotChangeToAwait(queueRange, predecessors, predecessors.Count, holdersMax);
    }
}
