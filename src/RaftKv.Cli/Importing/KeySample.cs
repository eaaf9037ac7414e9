using RaftKv.Cli.Live;
using RaftKv.Cli.Tools;

namespace RaftKv.Cli.Importing;

/// <summary>Counts keys, and keeps the first few for a message.</summary>
internal sealed class KeySample
{
    private const int NamedKeysMax = 10;
    private const int QuotedBytesMax = 200;

    private readonly List<string> _firstKeys = [];

    public long Count { get; private set; }

    public static string Quote(ReadOnlySpan<byte> key) =>
        key.Length > QuotedBytesMax ? $"'{TerminalEscaper.Escape(key[..QuotedBytesMax])}...'" : $"'{TerminalEscaper.Escape(key)}'";

    public void Add(ReadOnlySpan<byte> key)
    {
        if (++Count <= NamedKeysMax)
            _firstKeys.Add(Quote(key));
    }

    public override string ToString() =>
        $"{KeyTextConverter.FormatCount(Count)} ({string.Join(", ", _firstKeys)}{(Count > NamedKeysMax ? ", ..." : "")})";
}
