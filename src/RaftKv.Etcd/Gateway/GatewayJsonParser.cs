using System.Buffers;
using System.Collections;
using System.Globalization;
using System.Numerics;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Gateway;

/// <summary>Reads a request as etcd's gateway does: by protobuf's JSON mapping, ignoring unknown fields.</summary>
/// <remarks>It reads straight from the connection's buffers, and copies a key or value once. Protobuf's parser makes several UTF-16 copies.</remarks>
internal static class GatewayJsonParser
{
    // Two objects per operation, in each of a transaction's three lists.
    private const int ElementsMax = 6 * StoreOptionLimits.TransactionOperationsMax;

    // No number or enum name is longer.
    private const int ScalarBytesMax = 1024;

    /// <summary>Reads one message.</summary>
    /// <exception cref="RpcException">The message is malformed. The status has the details.</exception>
    public static T Parse<T>(ReadOnlySequence<byte> json) where T : IMessage<T>, new()
    {
        try
        {
            RejectTooManyElements(json);
            Utf8JsonReader reader = new(json);
            reader.Read();
            T message = new();
            ReadFields(ref reader, message);
            return message;
        }
        // The reader throws InvalidOperationException for a string that is not valid Unicode.
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            throw CreateMalformedJsonError(e.Message);
        }
    }

    public static RpcException CreateMalformedJsonError(string reason) => new(new Status(StatusCode.InvalidArgument, $"malformed JSON: {reason}"));

    // A parsed object takes fifty times the memory of its text, so an oversized transaction is rejected before parsing.
    private static void RejectTooManyElements(ReadOnlySequence<byte> json)
    {
        if (json.Length <= 2 * ElementsMax)
            return;
        Utf8JsonReader reader = new(json);
        for (int objectCount = 0; reader.Read();)
        {
            if (reader.TokenType == JsonTokenType.StartObject && ++objectCount > ElementsMax)
                throw EtcdErrorStatus.TooManyOperations.ToException();
        }
    }

    private static void ReadFields(ref Utf8JsonReader reader, IMessage message)
    {
        if (reader.TokenType != JsonTokenType.StartObject)
            throw new JsonException($"expected an object for {message.Descriptor.Name}");
        HashSet<string> seenNames = [];
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            if (FindField(ref reader, message.Descriptor) is not var (field, name))
            {
                reader.Skip();
                continue;
            }
            if (!seenNames.Add(name))
                throw new JsonException($"{name} is given twice");
            reader.Read();
            if (reader.TokenType == JsonTokenType.Null)
                continue;
            if (field.RealContainingOneof?.Accessor.GetCaseFieldDescriptor(message) is { } otherField)
                throw new JsonException($"{otherField.Name} and {field.Name} exclude each other");
            if (field.IsRepeated)
                ReadList(ref reader, field, (IList)field.Accessor.GetValue(message));
            else
                field.Accessor.SetValue(message, ReadValue(ref reader, field));
        }
    }

    private static (FieldDescriptor Field, string Name)? FindField(ref Utf8JsonReader reader, MessageDescriptor descriptor)
    {
        foreach (FieldDescriptor field in descriptor.Fields.InFieldNumberOrder())
        {
            if (reader.ValueTextEquals(field.Name))
                return (field, field.Name);
            if (reader.ValueTextEquals(field.JsonName))
                return (field, field.JsonName);
        }
        return null;
    }

    private static void ReadList(ref Utf8JsonReader reader, FieldDescriptor field, IList list)
    {
        if (reader.TokenType != JsonTokenType.StartArray)
            throw new JsonException($"expected an array for {field.Name}");
        while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
        {
            if (list.Count == ElementsMax)
                throw new JsonException($"{field.Name} has more than {ElementsMax} elements");
            list.Add(ReadValue(ref reader, field));
        }
    }

    private static object ReadValue(ref Utf8JsonReader reader, FieldDescriptor field)
    {
        if (field.FieldType == FieldType.Message)
        {
            IMessage nested = field.MessageType.Parser.ParseFrom(ByteString.Empty);
            ReadFields(ref reader, nested);
            return nested;
        }
        object? value = (field.FieldType, reader.TokenType) switch
        {
            (FieldType.Bytes, JsonTokenType.String) => JsonBase64Decoder.Decode(CopyToken(ref reader)),
            (FieldType.String, JsonTokenType.String) => reader.GetString(),
            (FieldType.Bool, JsonTokenType.True or JsonTokenType.False) => reader.GetBoolean(),
            (FieldType.Int64, _) => ParseInteger<long>(ReadScalar(ref reader)),
            (FieldType.UInt64, _) => ParseInteger<ulong>(ReadScalar(ref reader)),
            (FieldType.Enum, JsonTokenType.Number) => ParseInteger<int>(ReadScalar(ref reader)),
            (FieldType.Enum, JsonTokenType.String) => ParseEnumName(ReadScalar(ref reader), field.EnumType),
            _ => null,
        };
        return value ?? throw new JsonException($"invalid value for {field.Name}, whose type is {field.FieldType}");
    }

    private static byte[] CopyToken(ref Utf8JsonReader reader) =>
        reader.HasValueSequence ? reader.ValueSequence.ToArray() : reader.ValueSpan.ToArray();

    private static string? ReadScalar(ref Utf8JsonReader reader) =>
        (reader.HasValueSequence ? reader.ValueSequence.Length : reader.ValueSpan.Length) > ScalarBytesMax ? null : reader.TokenType switch
        {
            JsonTokenType.String => reader.GetString(),
            JsonTokenType.Number => Encoding.ASCII.GetString(CopyToken(ref reader)),
            _ => null,
        };

    // Accepts 60.0 and 6e1 too. A number in a string follows the syntax of JSON, so it has no plus sign and no leading zero.
    private static T? ParseInteger<T>(string? text) where T : struct, IBinaryInteger<T> =>
        text?.TrimStart('-') is not (['+', ..] or ['0', >= '0' and <= '9', ..])
        && T.TryParse(text, NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent, CultureInfo.InvariantCulture,
            out T number)
            ? number
            : null;

    // As in etcd, a number in a string leaves the default.
    private static int? ParseEnumName(string? name, EnumDescriptor type) =>
        name is null ? null
        : type.FindValueByName(name) is { } value ? value.Number
        : long.TryParse(name, CultureInfo.InvariantCulture, out _) ? 0
        : throw new JsonException($"unknown value \"{name}\" for enum {type.FullName}");
}
