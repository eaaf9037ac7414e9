using RaftKv.Housekeeping;
using RaftKv.Watch;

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

    /// <summary>For each pair of an import's step, what the store had under its key.</summary>
    public IReadOnlyList<ImportedKeyState>? KeyStates { get; init; }

    /// <summary>The revision up to which a watch has sent all changes. Null before the watch has begun, and on the first pages of a batch.</summary>
    public long? WatchedRevision { get; init; }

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

    public static KeyValueDto Of(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) => new(key, value, 0, 0, 0, 0);

    /// <summary>As in etcd, a deletion has the version 0, and its revision as the mod revision.</summary>
    public static KeyValueDto Of(WatchEvent change) => change.Current is { } pair ? Of(pair) : new(change.Key, default, 0, change.Revision, 0, 0);

    public WatchEvent ToWatchEvent() => new()
    {
        Kind = Version == 0 ? WatchEventKind.Delete : WatchEventKind.Put,
        Key = Key,
        Revision = ModRevision,
        Current = Version == 0 ? null : ToKeyValue(),
    };

    public KeyValue ToKeyValue() =>
        new() { Key = Key, Value = Value, CreateRevision = CreateRevision, ModRevision = ModRevision, Version = Version, Lease = Lease };
}
