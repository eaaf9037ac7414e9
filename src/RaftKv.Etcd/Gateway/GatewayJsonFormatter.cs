using System.Buffers;
using System.Buffers.Text;
using System.Collections;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace RaftKv.Etcd.Gateway;

/// <summary>
/// Writes a response as etcd's gateway does: field names from the .proto files, 64-bit numbers as strings, and default values omitted. It writes no
/// spaces, because scripts search the output for exact text.
/// </summary>
/// <remarks>It encodes keys and values straight into the output. Protobuf's formatter makes several UTF-16 copies.</remarks>
internal sealed class GatewayJsonFormatter
{
    // Null while the formatter only measures.
    private readonly IBufferWriter<byte>? _output;
    private long _length;

    private GatewayJsonFormatter(IBufferWriter<byte>? output) => _output = output;

    /// <summary>Returns the number of bytes that <see cref="Write"/> writes.</summary>
    public static long Measure(IMessage message)
    {
        GatewayJsonFormatter formatter = new(output: null);
        formatter.WriteMessage(message);
        return formatter._length;
    }

    public static void Write(IMessage message, IBufferWriter<byte> output) => new GatewayJsonFormatter(output).WriteMessage(message);

    /// <summary>Writes a message between two texts, into a buffer of the exact size.</summary>
    public static ReadOnlyMemory<byte> Format(IMessage message, ReadOnlySpan<byte> prefix = default, ReadOnlySpan<byte> suffix = default)
    {
        ArrayBufferWriter<byte> buffer = new(checked((int)(prefix.Length + Measure(message) + suffix.Length)));
        buffer.Write(prefix);
        Write(message, buffer);
        if (!suffix.IsEmpty)
            buffer.Write(suffix);
        return buffer.WrittenMemory;
    }

    private static bool IsDefault(object value) =>
        value is 0L or 0UL or 0U or false or "" or ByteString { IsEmpty: true } or IList { Count: 0 } || (value is Enum && (int)value == 0);

    private void WriteMessage(IMessage message)
    {
        WriteText("{");
        string separator = "\"";
        foreach (FieldDescriptor field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            object value = field.Accessor.GetValue(message);
            if (field.HasPresence ? !field.Accessor.HasValue(message) : IsDefault(value))
                continue;
            WriteText(separator);
            WriteText(field.Name);
            WriteText("\":");
            WriteValue(value, field);
            separator = ",\"";
        }
        WriteText("}");
    }

    private void WriteValue(object value, FieldDescriptor field)
    {
        if (value is IMessage message)
            WriteMessage(message);
        else if (value is ByteString bytes)
            WriteBase64(bytes.Span);
        else if (value is IList list)
            WriteList(list, field);
        else
            WriteText(FormatScalar(value, field));
    }

    private static string FormatScalar(object value, FieldDescriptor field) => value switch
    {
        long or ulong => string.Create(CultureInfo.InvariantCulture, $"\"{value}\""),
        uint number => number.ToString(CultureInfo.InvariantCulture),
        bool isTrue => isTrue ? "true" : "false",
        string text => Quote(text),
        Enum => field.EnumType.FindValueByNumber((int)value) is { } known ? $"\"{known.Name}\"" : ((int)value).ToString(CultureInfo.InvariantCulture),
        _ => throw new UnreachableException($"The gateway cannot write {field.FullName}, whose type is {field.FieldType}."),
    };

    private static string Quote(string text)
    {
        using StringWriter quoted = new(CultureInfo.InvariantCulture);
        JsonFormatter.Default.WriteValue(quoted, text);
        return quoted.ToString();
    }

    private void WriteList(IList list, FieldDescriptor field)
    {
        for (int index = 0; index < list.Count; index++)
        {
            WriteText(index == 0 ? "[" : ",");
            WriteValue(list[index]!, field);
        }
        WriteText("]");
    }

    private void WriteBase64(ReadOnlySpan<byte> bytes)
    {
        WriteText("\"");
        _length += (bytes.Length + 2L) / 3 * 4;
        while (_output is not null && !bytes.IsEmpty)
        {
            Base64.EncodeToUtf8(bytes, _output.GetSpan(sizeHint: 4), out int consumedBytes, out int writtenBytes);
            _output.Advance(writtenBytes);
            bytes = bytes[consumedBytes..];
        }
        WriteText("\"");
    }

    // This asks the output for no more room than it needs, which Encoding.GetBytes does not promise.
    private void WriteText(string text)
    {
        const int StackBytesMax = 256;
        int length = Encoding.UTF8.GetByteCount(text);
        _length += length;
        if (_output is null)
            return;
        Span<byte> utf8 = length <= StackBytesMax ? stackalloc byte[length] : new byte[length];
        Encoding.UTF8.GetBytes(text, utf8);
        _output.Write(utf8);
    }
}
