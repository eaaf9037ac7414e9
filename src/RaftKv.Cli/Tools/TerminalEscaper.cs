using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Unicode;

namespace RaftKv.Cli.Tools;

/// <summary>Escapes control characters and invalid UTF-8 as <c>\x1b</c>, so that text from a cluster cannot control the terminal.</summary>
internal static class TerminalEscaper
{
    private static readonly char[] AllControls = [.. Enumerable.Range(0, 0xA0).Select(static code => (char)code).Where(char.IsControl)];
    private static readonly SearchValues<char> Controls = SearchValues.Create(AllControls);
    private static readonly SearchValues<char> ControlsExceptLineBreaks = SearchValues.Create([.. AllControls.Except("\n\t")]);

    /// <param name="text">The text to escape.</param>
    /// <param name="keepsLineBreaks">Whether line feeds and tabs stay as they are.</param>
    public static string Escape(string text, bool keepsLineBreaks = false) =>
        text.ContainsAny(ControlsFor(keepsLineBreaks)) ? EscapeEachRune(Encoding.UTF8.GetBytes(text), keepsLineBreaks) : text;

    /// <param name="bytes">The bytes to escape.</param>
    /// <param name="keepsLineBreaks">Whether line feeds and tabs stay as they are.</param>
    public static string Escape(ReadOnlySpan<byte> bytes, bool keepsLineBreaks = false) =>
        Utf8.IsValid(bytes) ? Escape(Encoding.UTF8.GetString(bytes), keepsLineBreaks) : EscapeEachRune(bytes, keepsLineBreaks);

    private static SearchValues<char> ControlsFor(bool keepsLineBreaks) => keepsLineBreaks ? ControlsExceptLineBreaks : Controls;

    private static string EscapeEachRune(ReadOnlySpan<byte> bytes, bool keepsLineBreaks)
    {
        StringBuilder escaped = new(bytes.Length);
        while (!bytes.IsEmpty)
        {
            bool isValidUtf8 = Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) == OperationStatus.Done;
            if (isValidUtf8 && !(rune.IsBmp && ControlsFor(keepsLineBreaks).Contains((char)rune.Value)))
            {
                escaped.Append(CultureInfo.InvariantCulture, $"{rune}");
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
