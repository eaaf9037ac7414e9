using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Client.Tests.Ambient;

/// <summary>Converts numbers, and reports each one that it reads.</summary>
internal sealed class CallbackConverter(Action? onRead) : JsonConverter<int>
{
    public static JsonTypeInfo<int> TypeInfo(Action? onRead = null) => JsonMetadataServices.CreateValueInfo<int>(
        new JsonSerializerOptions { TypeInfoResolver = JsonTypeInfoResolver.Combine() }, new CallbackConverter(onRead));

    public override int Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        onRead?.Invoke();
        return reader.GetInt32();
    }

    public override void Write(Utf8JsonWriter writer, int value, JsonSerializerOptions options) => writer.WriteNumberValue(value);
}
