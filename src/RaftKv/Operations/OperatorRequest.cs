using System.Text.Json.Serialization;

namespace RaftKv.Operations;

/// <summary>An operator's request, sent as JSON. Each connection carries one request. A member ignores fields that it does not know.</summary>
internal sealed record OperatorRequest(string Operation)
{
    public const string Status = "status";
    public const string ChangeMembers = "change-members";
    public const string MoveLeader = "move-leader";
    public const string DisarmAlarms = "disarm";
    public const string Read = "read";
    public const string Count = "count";
    public const string Watch = "watch";
    public const string Put = "put";

    /// <summary>The same as <see cref="Put"/>, under a name that release 0.10 refuses. It would ignore the options, and remove an expiry.</summary>
    public const string PutWithOptions = "put-with-options";

    public const string ImportCompare = "import-compare";
    public const string ImportProbe = "import-probe";
    public const string Import = "import";
    public const string Delete = "delete";
    public const string Compact = "compact";
    public const string Erase = "erase";
    public const string ErasureStatus = "erasure-status";
    public const string DismissFormerMembers = "dismiss";
    public const string Backup = "backup";
    public const string Diagnose = "diagnose";
    public const string ObjectState = "object-state";
    public const string ObjectLog = "object-log";
    public const string SkipObjectCommand = "object-skip";

    public MembershipOrder? Order { get; init; }

    public long Member { get; init; }

    /// <summary>The former members to dismiss.</summary>
    public long[]? Members { get; init; }

    /// <summary>Whether an erasure starts without waiting for the backups, or an import overwrites.</summary>
    public bool Force { get; init; }

    /// <summary>The key, or the start of the range.</summary>
    public ReadOnlyMemory<byte> Key { get; init; }

    /// <summary>Whether the request is for the range from <see cref="Key"/> to <see cref="End"/>, instead of a single key.</summary>
    public bool IsRange { get; init; }

    /// <summary>The exclusive end of the range, or null if it is unbounded.</summary>
    public byte[]? End { get; init; }

    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>The new time to live of a put's key.</summary>
    public long? TimeToLiveMillis { get; init; }

    /// <summary>Whether a put removes its key's lease or time to live.</summary>
    public bool Permanent { get; init; }

    /// <summary>The mod revision that a put's key must have, 0 if the key must not exist, or null for no condition.</summary>
    public long? IfRevision { get; init; }

    /// <summary>The keys and values of a step of an import.</summary>
    public IReadOnlyList<KeyValueDto>? Pairs { get; init; }

    public long Revision { get; init; }

    public int Limit { get; init; }

    public bool KeysOnly { get; init; }

    public bool Serializable { get; init; }

    public bool WithHashes { get; init; }

    /// <summary>The name of a replicated object.</summary>
    public string? Object { get; init; }

    /// <summary>The position of a command in the object's log.</summary>
    public string? Position { get; init; }

    /// <summary>Whether the operation is about jobs or queues, and so goes to <see cref="StoreOperations.JobAndQueueHandler"/>.</summary>
    [JsonIgnore]
    public bool IsAboutWork => Operation?.Split('-')[0] is "work" or "job" or "partitions" or "queue" or "item";

    /// <summary>The name of a job or a queue.</summary>
    public string? Name { get; init; }

    /// <summary>The prefix of an application's jobs and queue names, or null. It is never sent, because a member uses its application's.</summary>
    [JsonIgnore]
    public string? WorkPrefix { get; init; }

    /// <summary>The ID of a queue's item, or the number of a partition.</summary>
    public string? Id { get; init; }

    /// <summary>The group of a queue.</summary>
    public string? Group { get; init; }

    /// <summary>The state of the items to list.</summary>
    public string? State { get; init; }

    /// <summary>Where the previous page of items ended.</summary>
    public string? After { get; init; }

    /// <summary>The run to cancel, or null for the current one.</summary>
    public long? FencingToken { get; init; }

    /// <summary>The operating system account that runs the tool, for the audit trail.</summary>
    public string? Account { get; init; }

    public static OperatorRequest ForRange(string operation, KeyRange range) =>
        new(operation) { Key = range.Start, IsRange = !range.IsSingle, End = range.IsSingle ? null : range.End?.ToArray() };

    public KeyRange ToRange() => !IsRange ? KeyRange.Single(Key) : End is null ? KeyRange.From(Key) : KeyRange.Between(Key, End);
}
