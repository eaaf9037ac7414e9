using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Gateway;

/// <summary>
/// Reads and writes messages as etcd's gateway does: field names from the .proto files, 64-bit numbers as strings, and default values omitted.
/// </summary>
internal static class GatewayJsonSerializer
{
    // The writer asks for room for the worst case of each token.
    private const int WriterSlackBytes = 256;

    private static readonly JsonParser Parser = new(JsonParser.Settings.Default.WithIgnoreUnknownFields(true));
    private static readonly JsonFormatter Formatter = new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));

    // The default encoder escapes the '+' of base64, in a buffer twelve times as large as the text. Only the parser reads this output.
    private static readonly JsonWriterOptions ParserInputOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Reads one message.</summary>
    /// <exception cref="RpcException">The message is malformed. The status has the details.</exception>
    public static T Deserialize<T>(ReadOnlySpan<byte> json) where T : IMessage<T>, new()
    {
        T message = new();
        try
        {
            RejectTooManyJsonObjects(json);
            JsonNode? node = JsonNode.Parse(json);
            if (node is not JsonObject fields)
                throw CreateMalformedJsonError("expected an object");
            AdaptFieldsForProtobufParser(fields, message.Descriptor);
            return ParseAdaptedFields<T>(fields, json.Length);
        }
        catch (Exception e) when (e is JsonException or InvalidProtocolBufferException or FormatException or ArgumentException
            or InvalidOperationException or OverflowException)
        {
            throw CreateMalformedJsonError(e.Message);
        }
    }

    /// <summary>Writes a message without spaces, because scripts search the output for exact text.</summary>
    public static string Serialize(IMessage message)
    {
        string formattedJson = Formatter.Format(message);
        StringBuilder compactJson = new(formattedJson.Length);
        bool isInsideString = false;
        for (int index = 0; index < formattedJson.Length; index++)
        {
            char character = formattedJson[index];
            if (isInsideString && character == '\\')
            {
                compactJson.Append(character).Append(formattedJson[++index]);
                continue;
            }
            if (character == '"')
                isInsideString = !isInsideString;
            if (isInsideString || character != ' ')
                compactJson.Append(character);
        }
        return compactJson.ToString();
    }

    public static RpcException CreateMalformedJsonError(string reason) => new(new Status(StatusCode.InvalidArgument, $"malformed JSON: {reason}"));

    // ToJsonString would rent its buffer from the shared pool, which keeps one for each thread after the request has released its reservation.
    private static T ParseAdaptedFields<T>(JsonObject fields, int originalBytes) where T : IMessage<T>, new()
    {
        ArrayBufferWriter<byte> buffer = new(originalBytes + WriterSlackBytes);
        using (Utf8JsonWriter writer = new(buffer, ParserInputOptions))
            fields.WriteTo(writer);
        using StreamReader reader = new(new MemoryStream(buffer.WrittenSpan.ToArray()));
        return Parser.Parse<T>(reader);
    }

    // A parsed object takes a hundred times the memory of its text, so an oversized transaction is rejected before parsing. The limit allows two
    // objects per operation in each of a transaction's three lists.
    private static void RejectTooManyJsonObjects(ReadOnlySpan<byte> json)
    {
        int objectBudget = 6 * StoreOptionLimits.TransactionOperationsMax;
        if (json.Count((byte)'{') <= objectBudget)
            return;
        Utf8JsonReader reader = new(json);
        while (reader.Read())
        {
            if (reader.TokenType == JsonTokenType.StartObject && --objectBudget < 0)
                throw EtcdErrorStatus.TooManyOperations.ToException();
        }
    }

    // Converts URL-safe and unpadded base64, which etcd's gateway accepts but the parser does not. Also rejects unknown enum names.
    private static void AdaptFieldsForProtobufParser(JsonObject fields, MessageDescriptor descriptor)
    {
        foreach ((string name, JsonNode? value) in fields.ToArray())
        {
            FieldDescriptor? field = descriptor.FindFieldByName(name)
                ?? descriptor.Fields.InFieldNumberOrder().FirstOrDefault(knownField => knownField.JsonName == name);
            if (field is null || value is null)
                continue;
            if (value is JsonArray list && field.IsRepeated)
            {
                for (int index = 0; index < list.Count; index++)
                    AdaptValueForProtobufParser(list[index], field, replacement => list[index] = replacement);
            }
            else
            {
                AdaptValueForProtobufParser(value, field, replacement => fields[name] = replacement);
            }
        }
    }

    private static void AdaptValueForProtobufParser(JsonNode? value, FieldDescriptor field, Action<JsonNode> replace)
    {
        if (value is JsonObject nestedObject && field.FieldType == FieldType.Message)
        {
            AdaptFieldsForProtobufParser(nestedObject, field.MessageType);
            return;
        }
        // The parser reads numbers as doubles, which would round lease and member IDs. It reads strings exactly.
        if (field.FieldType is FieldType.Int64 or FieldType.UInt64 && value?.GetValueKind() == JsonValueKind.Number)
            replace(JsonValue.Create(value.ToJsonString()));
        if (value is not JsonValue scalar || scalar.GetValueKind() != JsonValueKind.String)
            return;
        string text = scalar.GetValue<string>();
        if (field.FieldType == FieldType.Bytes)
        {
            // Most values need no conversion, which would copy them three times.
            if (IsStandardBase64(text))
                return;
            string standardBase64 = text.Replace('-', '+').Replace('_', '/').TrimEnd('=');
            replace(JsonValue.Create(standardBase64.PadRight((standardBase64.Length + 3) / 4 * 4, '=')));
        }
        else if (field.FieldType == FieldType.Enum && field.EnumType.FindValueByName(text) is null && !long.TryParse(text, out _))
        {
            throw CreateMalformedJsonError($"unknown value \"{text}\" for enum {field.EnumType.FullName}");
        }
    }

    private static bool IsStandardBase64(ReadOnlySpan<char> text) =>
        text.Length % 4 == 0 && !text.ContainsAny('-', '_') && !text.EndsWith("====");
}
