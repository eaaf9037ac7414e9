namespace RaftKv.Transactions;

/// <summary>The field of a key that a condition compares.</summary>
public enum CompareTarget : byte
{
    /// <summary>The number of puts since creation.</summary>
    Version = 1,

    /// <summary>The revision of creation.</summary>
    CreateRevision = 2,

    /// <summary>The revision of the last put.</summary>
    ModRevision = 3,

    /// <summary>The value, byte by byte.</summary>
    Value = 4,

    /// <summary>The ID of the lease that the key is attached to, or 0 for none.</summary>
    Lease = 5,
}

/// <summary>The operator of a condition. The stored value is the left operand, and the given value is the right operand.</summary>
public enum CompareRelation : byte
{
    /// <summary>The stored value equals the given value.</summary>
    Equal = 1,

    /// <summary>The stored value differs from the given value.</summary>
    NotEqual = 2,

    /// <summary>The stored value is greater than the given value.</summary>
    Greater = 3,

    /// <summary>The stored value is less than the given value.</summary>
    Less = 4,
}

/// <summary>A condition of a transaction, evaluated against the state before the transaction. For a range, it must be true for every key.</summary>
/// <remarks>
/// A missing key or an empty range has version 0 and revisions 0, so <c>Version(key).Equal(0)</c> tests that a key does not exist. A comparison with
/// the value of a missing key is always false, even with <see cref="CompareRelation.NotEqual"/>.
/// </remarks>
public sealed class Compare
{
    internal Compare(KeyRange keys, CompareTarget target, CompareRelation relation, long number, ReadOnlyMemory<byte> bytes)
    {
        Keys = keys;
        Target = target;
        Relation = relation;
        Number = number;
        Bytes = bytes;
    }

    /// <summary>The keys to compare.</summary>
    public KeyRange Keys { get; }

    /// <summary>The field to compare.</summary>
    public CompareTarget Target { get; }

    /// <summary>The comparison operator.</summary>
    public CompareRelation Relation { get; }

    /// <summary>The right operand, for every target except <see cref="CompareTarget.Value"/>.</summary>
    public long Number { get; }

    /// <summary>The right operand, for <see cref="CompareTarget.Value"/>.</summary>
    public ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>Begins a condition on the number of puts since creation; 0 means absent.</summary>
    public static CompareNumber Version(KeyRange range) => new(range, CompareTarget.Version);

    /// <summary>Begins a condition on the number of puts since creation; 0 means absent.</summary>
    public static CompareNumber Version(string key) => Version(KeyRange.Single(key));

    /// <summary>Begins a condition on the revision of creation; 0 means absent.</summary>
    public static CompareNumber CreateRevision(KeyRange range) => new(range, CompareTarget.CreateRevision);

    /// <summary>Begins a condition on the revision of creation; 0 means absent.</summary>
    public static CompareNumber CreateRevision(string key) => CreateRevision(KeyRange.Single(key));

    /// <summary>Begins a condition on the revision of the last put; 0 means absent.</summary>
    public static CompareNumber ModRevision(KeyRange range) => new(range, CompareTarget.ModRevision);

    /// <summary>Begins a condition on the revision of the last put; 0 means absent.</summary>
    public static CompareNumber ModRevision(string key) => ModRevision(KeyRange.Single(key));

    /// <summary>Begins a condition on the ID of the key's lease; 0 means none.</summary>
    public static CompareNumber Lease(KeyRange range) => new(range, CompareTarget.Lease);

    /// <summary>Begins a condition on the ID of the key's lease; 0 means none.</summary>
    public static CompareNumber Lease(string key) => Lease(KeyRange.Single(key));

    /// <summary>Begins a condition on the value.</summary>
    public static CompareValue Value(KeyRange range) => new(range);

    /// <summary>Begins a condition on the value.</summary>
    public static CompareValue Value(string key) => Value(KeyRange.Single(key));

    internal bool IsSatisfiedBy(long storedValue) => SatisfiesRelation(storedValue.CompareTo(Number));

    internal bool IsSatisfiedBy(ReadOnlySpan<byte> storedValue) => SatisfiesRelation(storedValue.SequenceCompareTo(Bytes.Span));

    private bool SatisfiesRelation(int comparison) => Relation switch
    {
        CompareRelation.Equal => comparison == 0,
        CompareRelation.NotEqual => comparison != 0,
        CompareRelation.Greater => comparison > 0,
        CompareRelation.Less => comparison < 0,
        _ => false,
    };
}
