using System.Diagnostics;
using System.Text.Json.Serialization;

namespace RaftKv.Load.Databases;

/// <summary>A queue's item of about 256 bytes. Its timestamp is valid in every process of the machine.</summary>
internal sealed record WorkItem(long EnqueuedAt, string Text)
{
    private static readonly string Filler = new('x', 216);

    public static WorkItem Create() => new(Stopwatch.GetTimestamp(), Filler);
}

[JsonSerializable(typeof(WorkItem))]
internal sealed partial class WorkJson : JsonSerializerContext;
