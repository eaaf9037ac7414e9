using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Hosting.Work;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary>A subcommand of <c>raftkv jobs</c>, <c>raftkv partitions</c> or <c>raftkv queues</c> that changes something.</summary>
/// <param name="Name">The subcommand's name.</param>
/// <param name="Operation">One of the <see cref="JobAndQueueAdminHandler.WriteOperations"/>.</param>
/// <param name="Description">The help text.</param>
/// <param name="ConfirmationWarning">What the user must confirm, or null.</param>
internal sealed record JobOrQueueControlCommand(string Name, string Operation, string Description, string? ConfirmationWarning = null)
{
    public Command Create(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<string> nameArgument = new("name") { Description = "the name, as the command list shows it" };
        bool takesIndex = Operation == JobAndQueueAdminHandler.RestartPartitionOperation;
        Argument<string> itemIdArgument =
            takesIndex ? new("index") { Description = "the partition's number" } : new("id") { Description = "the item's ID" };
        Option<bool> yesOption = CommandOutputWriter.CreateYesOption();
        bool takesItemId = takesIndex || Operation is JobAndQueueAdminHandler.RetryItemOperation or JobAndQueueAdminHandler.DeleteItemOperation;
        Command command = new(Name, Description) { nameArgument, WorkPrefixOption.Create() };
        if (takesItemId)
            command.Add(itemIdArgument);
        Argument<string>? groupArgument = Operation == JobAndQueueAdminHandler.PurgeGroupOperation ? QueueCommands.GroupArgument() : null;
        if (groupArgument is not null)
            command.Add(groupArgument);
        // Scripts pass --yes to every command, so those that never ask accept it too.
        yesOption.Hidden = ConfirmationWarning is null;
        command.Add(yesOption);
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            if (ConfirmationWarning is not null)
                output.RequireConfirmation(parsed.GetValue(yesOption), ConfirmationWarning);
            OperatorRequest request = new(Operation)
            {
                Name = parsed.GetValue(nameArgument),
                Id = takesItemId ? parsed.GetValue(itemIdArgument) : null,
                Group = groupArgument is null ? null : parsed.GetValue(groupArgument),
                WorkPrefix = WorkPrefixOption.ValueIn(parsed),
            };
            WorkChange change = (await cluster.RunJobOrQueueOperationAsync(request, cancellationToken).ConfigureAwait(false)).Change!;
            output.WriteJsonOrLines(format, new JsonObject { ["text"] = change.Text }, change.Text);
        });
    }
}
