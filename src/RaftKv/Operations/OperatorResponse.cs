using RaftKv.Housekeeping;

namespace RaftKv.Operations;

/// <summary>
/// The last message that a member sends for a request, as JSON. Pages of keys come before it in the same form, and the pieces of a backup as they
/// are, each after <see cref="PieceMark"/>.
/// </summary>
internal sealed record OperatorResponse
{
    /// <summary>A byte with which no JSON begins.</summary>
    public const byte PieceMark = 0;

    /// <summary>Whether more messages follow.</summary>
    public bool More { get; init; }

    public OperatorFailure? Failure { get; init; }

    public MemberStatus? Status { get; init; }

    public IReadOnlyList<AlarmKind>? Alarms { get; init; }

    public IReadOnlyList<OperatorPair>? Pairs { get; init; }

    /// <summary>What the members know for a diagnosis, as JSON.</summary>
    public string? Facts { get; init; }

    public long Revision { get; init; }

    /// <summary>Keys that were counted or deleted, or the bytes of a backup.</summary>
    public long Count { get; init; }
}

/// <summary>What a <see cref="RaftKvException"/> has.</summary>
internal sealed record OperatorFailure(string Message, RaftKvError Error, WriteOutcome Outcome);

/// <summary>What a <see cref="KeyValue"/> has.</summary>
internal sealed record OperatorPair(
    ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, long CreateRevision, long ModRevision, long Version, long Lease)
{
    public static OperatorPair Of(KeyValue pair) => new(pair.Key, pair.Value, pair.CreateRevision, pair.ModRevision, pair.Version, pair.Lease);

    public KeyValue ToKeyValue() =>
        new() { Key = Key, Value = Value, CreateRevision = CreateRevision, ModRevision = ModRevision, Version = Version, Lease = Lease };
}
