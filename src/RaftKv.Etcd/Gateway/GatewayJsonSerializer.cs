using System.Text;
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
    private static readonly JsonParser Parser = new(JsonParser.Settings.Default.WithIgnoreUnknownFields(true));
    private static readonly JsonFormatter Formatter = new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));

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
            return Parser.Parse<T>(fields.ToJsonString());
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
            string standardBase64 = text.Replace('-', '+').Replace('_', '/').TrimEnd('=');
            replace(JsonValue.Create(standardBase64.PadRight((standardBase64.Length + 3) / 4 * 4, '=')));
        }
        else if (field.FieldType == FieldType.Enum && field.EnumType.FindValueByName(text) is null && !long.TryParse(text, out _))
        {
            throw CreateMalformedJsonError($"unknown value \"{text}\" for enum {field.EnumType.FullName}");
        }
    }
}
