using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Orleans.Runtime;

namespace RaftKv.Orleans.Providers;

/// <summary>The stored form of the membership and reminder tables (docs/format.md).</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(SiloRow))]
[JsonSerializable(typeof(ReminderRow))]
internal sealed partial class RowJsonContext : JsonSerializerContext
{
    public static T DeserializeValue<T>(KeyValue pair, JsonTypeInfo<T> typeInfo)
    {
        try
        {
            return JsonSerializer.Deserialize(pair.Value.Span, typeInfo) ?? throw new JsonException("The value is null.");
        }
        catch (JsonException jsonError)
        {
            throw new OrleansException(
                $"The key {pair.KeyText} has a value that Orleans did not write. Correct or delete it. It cannot be read as {typeof(T).Name}: "
                + JsonValueDeserializer.DescribeFault(jsonError, pair.Value.Span, typeInfo));
        }
    }
}

internal sealed record ReminderRow(DateTime StartAt, TimeSpan Period);
