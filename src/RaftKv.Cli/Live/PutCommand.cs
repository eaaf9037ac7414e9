using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv put</c>: stores one value.</summary>
internal static class PutCommand
{
    public static Command Create(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Argument<string> keyArgument, Option<bool> hexOption) = (KeyCommands.KeyArgument(), KeyCommands.HexOption());
        Argument<string?> valueArgument = new("value") { Description = "the value as text", Arity = ArgumentArity.ZeroOrOne };
        Option<string?> fileOption = new("--file") { Description = "a file with the raw value" };
        Option<TimeSpan?> timeToLiveOption = new("--ttl")
        {
            Description = "let the key expire after this time, such as 90 or 15m",
            CustomParser = static result =>
            {
                TimeSpan timeToLive = DurationOptionParser.Parse(result);
                if (timeToLive <= TimeSpan.Zero && !result.Errors.Any())
                    result.AddError("--ttl must be positive. For a key that does not expire, use --permanent.");
                return timeToLive;
            },
        };
        Option<bool> permanentOption = new("--permanent") { Description = "remove the key's time to live or lease" };
        Option<long?> ifRevisionOption = new("--if-revision")
        {
            Description = "write only if the key has this modRevision; 0 means that it must not exist",
        };
        ifRevisionOption.Validators.Add(static result =>
        {
            if (result.Tokens is [.., { Value: ['-', ..] }])
                result.AddError("--if-revision must be the key's modRevision, or 0 for a key that does not exist.");
        });
        Command command = new("put", "store a value under a key; an expiring key keeps its expiry")
        {
            keyArgument,
            valueArgument,
            fileOption,
            timeToLiveOption,
            permanentOption,
            ifRevisionOption,
            hexOption,
        };
        CommandLineValidator.AllowOnlyOne(command, timeToLiveOption, permanentOption);
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            byte[] value = (parsed.GetValue(valueArgument), parsed.GetValue(fileOption)) switch
            {
                ({ } valueText, null) => Encoding.UTF8.GetBytes(valueText),
                (null, { } path) => await ReadValueFromFileAsync(path, cancellationToken).ConfigureAwait(false),
                _ => throw new IOException("Specify the value exactly once: either as an argument after the key, or with --file."),
            };
            OperatorRequest request = new(OperatorRequest.PutWithOptions)
            {
                Key = KeyTextConverter.Parse(parsed.GetValue(keyArgument)!, parsed.GetValue(hexOption)),
                Value = value,
                TimeToLiveMillis = parsed.GetValue(timeToLiveOption) is { } time ? (long)Math.Ceiling(time.TotalMilliseconds) : null,
                Permanent = parsed.GetValue(permanentOption),
                IfRevision = parsed.GetValue(ifRevisionOption),
            };
            long revision = (await cluster.WriteKeysAsync(request, cancellationToken).ConfigureAwait(false)).Revision;
            output.WriteJsonOrLines(format, new JsonObject { ["revision"] = revision }, $"Put at revision {revision}.");
        });
    }

    // Reads in pieces, because a pipe has no length and a device may never end.
    private static async Task<byte[]> ReadValueFromFileAsync(string path, CancellationToken cancellationToken)
    {
        await using FileStream file = File.OpenRead(path);
        using MemoryStream value = new();
        byte[] buffer = new byte[64 * 1024];
        for (int count; (count = await file.ReadAsync(buffer, cancellationToken).ConfigureAwait(false)) > 0;)
        {
            value.Write(buffer, 0, count);
            if (value.Length > StoreOptionLimits.RequestBytesMax)
                throw new IOException($"{path} has more than {StoreOptionLimits.RequestBytesMax} bytes, which exceeds the maximum value size.");
        }
        return value.ToArray();
    }
}
