using RaftKv.Housekeeping;

namespace RaftKv.Operations;

/// <summary>
/// A member's response to an operator, sent as JSON. The final response may be preceded by pages of keys in the same format, or by raw chunks of a
/// backup. Each raw chunk begins with <see cref="ChunkMarker"/>.
/// </summary>
internal sealed record OperatorResponse
{
    /// <summary>The first byte of a raw chunk. JSON never begins with it.</summary>
    public const byte ChunkMarker = 0;

    /// <summary>Whether more messages follow.</summary>
    public bool More { get; init; }

    public OperatorErrorDto? Failure { get; init; }

    public MemberStatus? Status { get; init; }

    public IReadOnlyList<AlarmKind>? Alarms { get; init; }

    public IReadOnlyList<KeyValueDto>? Pairs { get; init; }

    /// <summary>The members' diagnostic data, as JSON.</summary>
    public string? Facts { get; init; }

    /// <summary>The progress of an erasure, as JSON.</summary>
    public string? Erasure { get; init; }

    /// <summary>The response about jobs or queues, as JSON.</summary>
    public string? Work { get; init; }

    public long Revision { get; init; }

    /// <summary>The number of keys that were counted or deleted, or the size of a backup in bytes.</summary>
    public long Count { get; init; }
}

/// <summary>The wire form of a <see cref="RaftKvException"/>.</summary>
internal sealed record OperatorErrorDto(string Message, RaftKvError Error, WriteOutcome Outcome);

/// <summary>The wire form of a <see cref="KeyValue"/>.</summary>
internal sealed record KeyValueDto(
    ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, long CreateRevision, long ModRevision, long Version, long Lease)
{
    public static KeyValueDto Of(KeyValue pair) => new(pair.Key, pair.Value, pair.CreateRevision, pair.ModRevision, pair.Version, pair.Lease);

    public KeyValue ToKeyValue() =>
        new() { Key = Key, Value = Value, CreateRevision = CreateRevision, ModRevision = ModRevision, Version = Version, Lease = Lease };
}
