using System.Buffers;
using System.Globalization;
using System.Text;

namespace RaftKv.Cli.Tools;

/// <summary>Escapes control characters and invalid UTF-8 as <c>\x1b</c>, so that text from a cluster cannot control the terminal.</summary>
internal static class TerminalEscaper
{
    /// <param name="text">The text to escape.</param>
    /// <param name="keepsLineBreaks">Whether line feeds and tabs stay as they are.</param>
    public static string Escape(string text, bool keepsLineBreaks = false) =>
        text.Any(char.IsControl) ? Escape(Encoding.UTF8.GetBytes(text), keepsLineBreaks) : text;

    /// <param name="bytes">The bytes to escape.</param>
    /// <param name="keepsLineBreaks">Whether line feeds and tabs stay as they are.</param>
    public static string Escape(ReadOnlySpan<byte> bytes, bool keepsLineBreaks = false)
    {
        StringBuilder escaped = new();
        while (!bytes.IsEmpty)
        {
            bool isValidUtf8 = Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) == OperationStatus.Done;
            if (isValidUtf8 && (!Rune.IsControl(rune) || (keepsLineBreaks && rune.Value is '\n' or '\t')))
            {
                escaped.Append(rune.ToString());
            }
            else
            {
                foreach (byte rawByte in bytes[..length])
                    escaped.Append(CultureInfo.InvariantCulture, $"\\x{rawByte:x2}");
            }
            bytes = bytes[length..];
        }
        return escaped.ToString();
    }
}
