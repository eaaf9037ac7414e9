using System.Text.Json;
using System.Text.Json.Serialization;
using RaftKv.Objects;

namespace RaftKv.Load.Breadth;

/// <summary>A small typed value.</summary>
internal sealed record Device(string Serial, long Version)
{
    public static Device Sample { get; } = new("serial-0000001", 1);

    public static byte[] SampleJson { get; } = JsonSerializer.SerializeToUtf8Bytes(Sample, Documents.Default.Device);
}

/// <summary>A typed value of any size.</summary>
internal sealed record Fleet(long Version, List<Device> Devices);

/// <summary>The state of a replicated object.</summary>
internal sealed class Stock
{
    public Dictionary<string, long> Counts { get; set; } = [];
}

/// <summary>Adds one to each of the first articles.</summary>
internal sealed record Restock(int Articles) : ICommand<Stock>
{
    public void Apply(Stock state)
    {
        for (int article = 0; article < Articles; article++)
            state.Counts[Bench.Key(article)] = state.Counts.GetValueOrDefault(Bench.Key(article)) + 1;
    }
}

[JsonSerializable(typeof(Fleet)), JsonSerializable(typeof(Stock)), JsonSerializable(typeof(Restock))]
internal sealed partial class Documents : JsonSerializerContext;
