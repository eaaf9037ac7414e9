using System.Text.Json.Nodes;
using RaftKv.Cli.Tools;
using RaftKv.Hosting.Work;

namespace RaftKv.Cli.Live;

/// <summary>Writes a list of jobs or partitions, which comes from one member's copy, and marks it if it is stale.</summary>
internal static class WorkListWriter
{
    public static void Write(CommandOutputWriter output, string format, WorkResponse response, JsonNode json, Action writeText)
    {
        if (format == "json")
        {
            json["isStale"] = response.IsStale;
            output.Write(format, json.AsObject());
            return;
        }
        writeText();
        if (response.IsStale)
            output.WriteEscapedLine("Stale: the member reaches no quorum, so work that is shown as running may have stopped. Run `raftkv doctor`.");
    }
}
