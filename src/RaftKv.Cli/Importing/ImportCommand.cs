using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Live;
using RaftKv.Cli.Tools;
using RaftKv.Operations;

namespace RaftKv.Cli.Importing;

/// <summary><c>raftkv import</c>: checks an export, compares it with the cluster, and only then writes it.</summary>
internal static class ImportCommand
{
    private const string StandardInputName = "-";

    public static Command Create(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<string> fileArgument = new("file")
        {
            Description = "the file, or - for the standard input", DefaultValueFactory = _ => StandardInputName,
        };
        Option<bool> overwriteOption = new("--overwrite") { Description = "replace stored values that differ" };
        Option<bool> skipOption = new("--skip-existing") { Description = "keep stored values that differ, and import the other keys" };
        Option<string> fromOption = new("--from")
        {
            Description = $"the program that wrote the file: {string.Join(", ", ExportFormat.All.Select(static format => format.Command))}",
            DefaultValueFactory = static _ => ExportFormat.RaftKv.Name,
        };
        fromOption.AcceptOnlyFromAmong([.. ExportFormat.All.Select(static format => format.Name)]);
        Command command = new("import", "store the keys that list --values -o json, Consul or etcdctl has written")
        {
            fileArgument, fromOption, overwriteOption, skipOption,
        };
        CommandLineValidator.AllowOnlyOne(command, overwriteOption, skipOption);
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            (bool overwrites, bool skipsExisting) = (parsed.GetValue(overwriteOption), parsed.GetValue(skipOption));
            ExportFormat exportFormat = ExportFormat.All.Single(known => known.Name == parsed.GetValue(fromOption));
            using CheckedExport export = Load(parsed.GetValue(fileArgument)!, exportFormat, cancellationToken);
            Task<ImportTally> RunAsync(string operation, string label) =>
                RunStepAsync(cluster, export, new(operation) { Force = overwrites }, done => output.ShowProgress(label, done, export.Count),
                    cancellationToken);

            ImportTally tally = await RunAsync(OperatorRequest.ImportCompare, "checking").ConfigureAwait(false);
            if (tally.Different.Count > 0 && !overwrites && !skipsExisting)
                throw new IOException($"Nothing was written, because {DescribeConflicts(tally)}");
            if (tally.Missing > 0 || (overwrites && tally.Different.Count > 0))
            {
                await cluster.WriteKeysAsync(new(OperatorRequest.ImportProbe) { Pairs = [export.Largest!] }, cancellationToken).ConfigureAwait(false);
                try
                {
                    tally = await RunAsync(OperatorRequest.Import, "importing").ConfigureAwait(false);
                }
                catch (Exception failure) when (failure is RaftKvException or InvalidRequestException or OperationCanceledException)
                {
                    output.WriteErrorLine("The import is incomplete. Run it again to finish it; keys that it has written count as done.");
                    throw;
                }
            }
            Report(output, format, export, tally, overwrites);
            if (tally.Different.Count > 0 && !overwrites && !skipsExisting)
                throw new IOException($"The import is incomplete, because another writer was faster: {DescribeConflicts(tally)}");
        });
    }

    private static CheckedExport Load(string path, ExportFormat format, CancellationToken cancellationToken)
    {
        if (path == StandardInputName && !Console.IsInputRedirected)
            throw new IOException($"Give a file, or pipe the output of {format.Command} into this command.");
        using Stream source = path == StandardInputName ? Console.OpenStandardInput() : File.OpenRead(path);
        try
        {
            return CheckedExport.Load(source, format, cancellationToken);
        }
        catch (InvalidDataException mistake)
        {
            throw new IOException($"{(path == StandardInputName ? "" : $"{path}: ")}{mistake.Message} Nothing was written.", mistake);
        }
    }

    private static async Task<ImportTally> RunStepAsync(
        IClusterAdmin cluster, CheckedExport export, OperatorRequest step, Action<long> showProgress, CancellationToken cancellationToken)
    {
        (ImportTally tally, long done) = (new(), 0);
        foreach (List<KeyValueDto> batch in export.ReadBatches())
        {
            OperatorResponse response = await cluster.WriteKeysAsync(step with { Pairs = batch }, cancellationToken).ConfigureAwait(false);
            foreach ((KeyValueDto pair, ImportedKeyState state) in batch.Zip(response.KeyStates!))
                tally.Add(pair.Key.Span, state);
            showProgress(done += batch.Count);
        }
        return tally;
    }

    private static string DescribeConflicts(ImportTally tally) =>
        $"the cluster has other values for {tally.Different}. Add --overwrite to replace them, or --skip-existing to keep them.";

    private static void Report(CommandOutputWriter output, string format, CheckedExport export, ImportTally tally, bool overwrites)
    {
        (long overwritten, long skipped) = overwrites ? (tally.Different.Count, 0L) : (0L, tally.Different.Count);
        JsonObject result = new()
        {
            ["created"] = tally.Missing,
            ["overwritten"] = overwritten,
            ["unchanged"] = tally.Equal,
            ["skippedExisting"] = skipped,
            ["skippedWithLease"] = export.KeysWithLease.Count,
            ["stillExpiring"] = tally.Expiring.Count,
        };
        if (export.KeysWithFlags.Count > 0)
            result["droppedFlags"] = export.KeysWithFlags.Count;
        output.WriteJsonOrLines(format, result, $"Imported {KeyTextConverter.FormatCount(export.Count - skipped)}: "
            + $"{tally.Missing} created, {overwritten} overwritten, {tally.Equal} unchanged.");
        if (export.KeysWithLease.Count > 0)
            output.WriteErrorLine($"Skipped because of a lease or a time to live, which an export cannot carry: {export.KeysWithLease}.");
        if (export.KeysWithFlags.Count > 0)
            output.WriteErrorLine($"Consul's flags were dropped, because a key has no place for them: {export.KeysWithFlags}.");
        if (export.WasLimited)
            output.WriteErrorLine("The export has only the first keys of its range, because it was made with --limit.");
        if (skipped > 0)
            output.WriteErrorLine($"Skipped because the cluster has another value: {tally.Different}.");
        if (tally.Expiring.Count > 0)
            output.WriteErrorLine($"Still expiring, because the stored key has a lease or a time to live: {tally.Expiring}.");
    }

    /// <summary>What the cluster had under the keys of an export.</summary>
    private sealed class ImportTally
    {
        public long Missing { get; private set; }

        public long Equal { get; private set; }

        public KeySample Different { get; } = new();

        public KeySample Expiring { get; } = new();

        public void Add(ReadOnlySpan<byte> key, ImportedKeyState state)
        {
            if (state.HasFlag(ImportedKeyState.Different))
                Different.Add(key);
            else if (state.HasFlag(ImportedKeyState.Equal))
                Equal++;
            else
                Missing++;
            if (state.HasFlag(ImportedKeyState.Expiring))
                Expiring.Add(key);
        }
    }
}
