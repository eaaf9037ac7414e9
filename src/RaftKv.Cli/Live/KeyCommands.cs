using System.CommandLine;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv get</c>, <c>list</c> and <c>delete</c>: the keys of a running cluster.</summary>
internal static class KeyCommands
{
    // One server response must be able to hold a page of maximum-size values.
    private const int PageSizeWithValues = 100;

    private const string NotTextMessage = "The value is not text; use --file or -o json.";

    public static IReadOnlyList<string> CommandNames { get; } = ["get", "list", "put", "delete", "watch", "import"];

    public static Command CreateGetCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Argument<string> keyArgument, Option<bool> hexOption, Option<long> revisionOption, Option<bool> serializableOption) =
            (KeyArgument(), HexOption(), RevisionOption(), SerializableOption());
        Option<string?> fileOption = FileOption();
        Command command = new("get", "read the value of a key; fails if the key does not exist")
        {
            keyArgument,
            fileOption,
            revisionOption,
            serializableOption,
            hexOption,
        };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            byte[] keyBytes = KeyTextConverter.Parse(parsed.GetValue(keyArgument)!, parsed.GetValue(hexOption));
            RangeOptions readOptions = new() { Revision = parsed.GetValue(revisionOption), Serializable = parsed.GetValue(serializableOption) };
            KeyValue? foundPair = null;
            await cluster.ReadRangeAsync(KeyRange.Single(keyBytes), readOptions, read => foundPair = read, cancellationToken).ConfigureAwait(false);
            KeyValue pair = foundPair ?? throw new IOException($"There is no key '{TerminalEscaper.Escape(keyBytes)}'.");
            await WriteValueAsync(output, pair, parsed.GetValue(fileOption), format, cancellationToken).ConfigureAwait(false);
        });
    }

    /// <summary>Prints a value, or writes it to the file if there is one.</summary>
    public static async Task WriteValueAsync(
        CommandOutputWriter output, KeyValue pair, string? path, string format, CancellationToken cancellationToken)
    {
        if (path is not null)
        {
            (long bytes, bool isStream) = await OutputFile.WriteAsync(
                path, stream => stream.WriteAsync(pair.Value, cancellationToken).AsTask(), cancellationToken).ConfigureAwait(false);
            (isStream ? output.ToErrorStream() : output)
                .WriteJsonOrLines(format, KeyTextConverter.ToJson(pair, includeValue: false), $"Wrote {bytes} bytes to {path}");
        }
        else if (format == "json")
            output.Write(format, KeyTextConverter.ToJson(pair, includeValue: true));
        else if (output.IsTerminal)
            output.WriteEscapedLine(TerminalEscaper.Escape(pair.Value.Span, keepsLineBreaks: true));
        else
            output.WriteRawLine(Utf8.IsValid(pair.Value.Span) ? pair.ValueText : throw new IOException(NotTextMessage));
    }

    public static Command CreateListCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Option<bool> hexOption, Option<long> revisionOption, Option<bool> serializableOption) =
            (HexOption(), RevisionOption(), SerializableOption());
        Argument<string> prefixArgument = PrefixArgument();
        Option<bool> valuesOption = new("--values") { Description = "print each key with its value, separated by a tab" };
        Option<int> limitOption = new("--limit") { Description = "the maximum number of keys" };
        Command command = new("list", "list keys, all at one revision")
        {
            prefixArgument,
            valuesOption,
            limitOption,
            revisionOption,
            serializableOption,
            hexOption,
        };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            (bool includeValues, bool usesHex, bool isJson, bool isFirstPair) =
                (parsed.GetValue(valuesOption), parsed.GetValue(hexOption), format == "json", true);
            RangeOptions readOptions = new()
            {
                KeysOnly = !includeValues,
                Limit = parsed.GetValue(limitOption),
                Revision = parsed.GetValue(revisionOption),
                Serializable = parsed.GetValue(serializableOption),
                PageSize = includeValues ? PageSizeWithValues : new RangeOptions().PageSize,
            };
            // Stream the output, because there may be millions of keys.
            void PrintPair(KeyValue pair)
            {
                if (isJson)
                    output.Write((isFirstPair ? "{\"keys\":[" : ",") + CommandOutputWriter.FormatJson(KeyTextConverter.ToJson(pair, includeValues)));
                else
                    output.WriteEscapedLine(
                        KeyTextConverter.Format(pair.Key.Span, usesHex) + (includeValues ? $"\t{TerminalEscaper.Escape(pair.Value.Span)}" : ""));
                isFirstPair = false;
            }
            KeyRange range = KeyRange.Prefix(KeyTextConverter.Parse(parsed.GetValue(prefixArgument)!, usesHex));
            await new ReadAheadPrinter().RunAsync(
                (onPair, token) => cluster.ReadRangeAsync(range, readOptions, onPair, token), PrintPair, cancellationToken).ConfigureAwait(false);
            if (isJson)
                output.WriteEscapedLine(isFirstPair ? "{\"keys\":[]}" : "]}");
        });
    }

    public static Command CreateDeleteCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Argument<string> keyArgument, Option<bool> hexOption, Option<bool> yesOption) =
            (KeyArgument(), HexOption(), CommandOutputWriter.CreateYesOption());
        Option<bool> prefixOption = new("--prefix") { Description = "delete all keys with this prefix" };
        Command command = new("delete", "delete a key, or all keys with a prefix") { keyArgument, prefixOption, yesOption, hexOption };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            byte[] keyBytes = KeyTextConverter.Parse(parsed.GetValue(keyArgument)!, parsed.GetValue(hexOption));
            // An unset variable in a script must not delete all keys.
            if (keyBytes.Length == 0)
                throw new IOException("The key is empty. To delete all keys, run the command once for each key prefix.");
            KeyRange range = parsed.GetValue(prefixOption) ? KeyRange.Prefix(keyBytes) : KeyRange.Single(keyBytes);
            if (!parsed.GetValue(yesOption))
            {
                long count = await cluster.CountAsync(range, cancellationToken).ConfigureAwait(false);
                string matchText = range.IsSingle ? "named" : "beginning with";
                output.RequireConfirmation(
                    confirmed: false, $"This deletes {KeyTextConverter.FormatCount(count)} {matchText} '{TerminalEscaper.Escape(keyBytes)}'.");
            }
            DeleteResult result = await cluster.DeleteAsync(range, cancellationToken).ConfigureAwait(false);
            JsonObject resultJson = new() { ["deleted"] = result.Deleted, ["revision"] = result.Revision };
            output.WriteJsonOrLines(format, resultJson, $"Deleted {KeyTextConverter.FormatCount(result.Deleted)} at revision {result.Revision}.");
        });
    }

    public static Argument<string> KeyArgument() => new("key") { Description = "the key" };

    public static Argument<string> PrefixArgument() => new("prefix") { Description = "the key prefix", DefaultValueFactory = _ => "" };

    public static Option<string?> FileOption() => new("--file") { Description = "write the raw value to this file or pipe" };

    public static Option<bool> HexOption() => new("--hex") { Description = "keys are hexadecimal" };

    private static Option<long> RevisionOption() => new("--revision") { Description = "read at this revision" };

    private static Option<bool> SerializableOption() => new("--serializable")
    {
        Description = "read one member's local copy; works without a quorum, but may be stale",
    };
}
