using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Watch;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv watch</c>: prints the changes of a prefix until it is interrupted.</summary>
internal static class WatchCommand
{
    // EPIPE, on Linux and macOS.
    private const int BrokenPipeError = 32;

    public static Command Create(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Argument<string> prefixArgument, Option<bool> hexOption) = (KeyCommands.PrefixArgument(), KeyCommands.HexOption());
        Option<long> fromOption = new("--from-revision") { Description = "begin with the changes of this earlier revision" };
        Command command = new("watch", "print the changes of the keys with a prefix, one on each line") { prefixArgument, fromOption, hexOption };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            (bool usesHex, long fromRevision) = (parsed.GetValue(hexOption), parsed.GetValue(fromOption));
            if (fromRevision < 0)
                throw new IOException($"--from-revision is {fromRevision}, but must be a revision. Omit it to see only new changes.");
            KeyRange range = KeyRange.Prefix(KeyTextConverter.Parse(parsed.GetValue(prefixArgument)!, usesHex));
            CommandOutputWriter lines = output.ThatFailsOnClosedPipe();
            long? printedRevision = null;
            void Print(WatchBatch batch)
            {
                if (printedRevision is null)
                    output.WriteErrorLine($"Watching from revision {batch.Revision + 1}.");
                foreach (WatchEvent change in batch.Events)
                    lines.WriteRawLine(format == "json" ? FormatAsJson(change) : FormatAsText(change, usesHex));
                printedRevision = batch.Revision;
            }
            try
            {
                await cluster.WatchAsync(range, fromRevision, Print, cancellationToken).ConfigureAwait(false);
            }
            catch (IOException closed) when (closed.HResult == BrokenPipeError)
            {
                // The reader has seen enough, as in `raftkv watch jobs/ | head -1`.
            }
            catch (RaftKvException failure) when (printedRevision is not null && failure.Error != RaftKvError.Unspecified)
            {
                throw new IOException($"{failure.Message} To resume the watch, add --from-revision {printedRevision + 1}.", failure);
            }
        });
    }

    private static string FormatAsText(WatchEvent change, bool usesHex)
    {
        string key = KeyTextConverter.Format(change.Key.Span, usesHex);
        return change.Current is { } pair
            ? $"{change.Revision}\tput\t{key}\t{TerminalEscaper.Escape(pair.Value.Span)}"
            : $"{change.Revision}\tdelete\t{key}";
    }

    private static string FormatAsJson(WatchEvent change)
    {
        JsonObject json = [];
        if (change.Current is { } pair)
            json = KeyTextConverter.ToJson(pair, includeValue: true);
        else
            KeyTextConverter.AddTextOrBase64(json, "key", change.Key.Span);
        json.Insert(0, "type", change.Current is null ? "delete" : "put");
        json.Insert(1, "revision", change.Revision);
        return CommandOutputWriter.FormatJson(json);
    }
}
