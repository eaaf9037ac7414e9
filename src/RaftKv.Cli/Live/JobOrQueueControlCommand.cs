using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Hosting.Work;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary>A subcommand of <c>raftkv jobs</c> or <c>raftkv queues</c> that changes a job, a queue or an item.</summary>
/// <param name="Name">The subcommand's name.</param>
/// <param name="Operation">One of <see cref="JobAndQueueAdminHandler.WriteOperations"/>.</param>
/// <param name="Description">The help text.</param>
/// <param name="Warning">What the user must confirm, or null.</param>
internal sealed record JobOrQueueControlCommand(string Name, string Operation, string Description, string? Warning = null)
{
    public Command Create(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<string> name = new("name") { Description = "the name, as the command list shows it" };
        Argument<string> id = new("id") { Description = "the item's ID" };
        Option<bool> yesOption = CommandOutputWriter.YesOption();
        bool hasId = Operation is JobAndQueueAdminHandler.ItemRetry or JobAndQueueAdminHandler.ItemDelete;
        Command command = new(Name, Description) { name };
        if (hasId)
            command.Add(id);
        if (Warning is not null)
            command.Add(yesOption);
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            if (Warning is not null)
                output.RequireConfirmation(parsed.GetValue(yesOption), Warning);
            OperatorRequest request = new(Operation) { Name = parsed.GetValue(name), Id = hasId ? parsed.GetValue(id) : null };
            WorkChange change = (await cluster.RunJobOrQueueOperationAsync(request, cancellationToken).ConfigureAwait(false)).Change!;
            string[] lines = change.Notice is null ? [change.Text] : [change.Text, $"Warning: {change.Notice}"];
            output.WriteJsonOrLines(format, new JsonObject { ["text"] = change.Text, ["notice"] = change.Notice }, lines);
        });
    }
}
