using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Coordination;
using RaftKv.Diagnostics;
using RaftKv.Hosting;
using RaftKv.Hosting.Work;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv queues</c>: lists and controls queues and their items.</summary>
internal static class QueueCommands
{
    private const int ValuePreviewBytes = 48;

    private static readonly string[] QueueColumns =
        ["name", "status", "consumers", "ready", "oldest", "running", "hung", "delayed", "failing", "dead", "blocked"];
    private static readonly string[] BlockedGroupColumns = ["group", "item", "state", "attempts", "backlog", "reason"];
    private static readonly string[] ItemColumns = ["id", "attempts", "since", "due", "replica", "hung", "value", "reason"];
    private static readonly string[] GroupItemColumns = ["id", "state", "attempts", "due", "value", "reason"];

    private static readonly JobOrQueueControlCommand[] ControlCommands =
    [
        new("pause", JobAndQueueAdminHandler.PauseQueueOperation, "deliver no further items"),
        new("resume", JobAndQueueAdminHandler.ResumeQueueOperation, "end a pause"),
        new("retry", JobAndQueueAdminHandler.RetryItemOperation, "make a delayed, dead or running item ready now; a running handler is canceled"),
        new("retry-running", JobAndQueueAdminHandler.RetryRunningOperation, "cancel all running handlers, and make their items ready",
            "All running items of the queue start again, so their effects outside the store may be repeated."),
        new("delete", JobAndQueueAdminHandler.DeleteItemOperation, "delete an item", "The item will be deleted permanently."),
        new("requeue", JobAndQueueAdminHandler.RequeueDeadLettersOperation, "requeue all dead letters",
            "All dead letters of the queue will be delivered again."),
        new("purge", JobAndQueueAdminHandler.PurgeGroupOperation, "delete all items of a group",
            "All items of the group will be deleted permanently."),
    ];

    public static Command Create(CommandOutputWriter output, Func<ClusterConnectionOptions> createOptions)
    {
        Command command = new("queues", "list and pause queues, and retry or delete their items")
        {
            CreateListCommand(output, createOptions()),
            CreateListItemsCommand(output, createOptions(), "running", "list the items that are being handled"),
            CreateListItemsCommand(output, createOptions(), "delayed", "list the items that wait for a retry or for their due time"),
            CreateListItemsCommand(output, createOptions(), "dead", "list the dead letters"),
            CreateListBlockedGroupsCommand(output, createOptions()),
            CreateGroupCommand(output, createOptions()),
            CreateGetCommand(output, createOptions()),
        };
        foreach (JobOrQueueControlCommand controlCommand in ControlCommands)
            command.Add(controlCommand.Create(output, createOptions()));
        return command;
    }

    public static Argument<string> GroupArgument() => new("group") { Description = "the group" };

    private static Command CreateListCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<string?> nameArgument = new("name") { Description = "one queue, which need not be registered", Arity = ArgumentArity.ZeroOrOne };
        return options.AddOptionsAndAction(
            new Command("list", "show every registered queue") { nameArgument, WorkPrefixOption.Create() },
            async (cluster, parsed, format, cancellationToken) =>
        {
            OperatorRequest request = new(JobAndQueueAdminHandler.QueueStatusOperation)
            {
                Name = parsed.GetValue(nameArgument), WorkPrefix = WorkPrefixOption.ValueIn(parsed),
            };
            QueueList list = (await cluster.RunJobOrQueueOperationAsync(request, cancellationToken).ConfigureAwait(false)).Queues!;
            if (format == "json" || list.Queues.Count == 0)
            {
                output.WriteJsonOrLines(
                    format, JsonSerializer.SerializeToNode(list, WorkJson.Default.QueueList)!.AsObject(), "No queue is registered.");
                return;
            }
            output.WriteTable([.. list.Queues.Select(ToTableRow)], QueueColumns);
            if (list.HasMore)
                output.WriteEscapedLine("More queues are not listed.");
        });
    }

    private static Command CreateListBlockedGroupsCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<string> nameArgument = new("name") { Description = "the queue's name" };
        return options.AddOptionsAndAction(
            new Command("blocked", "list the groups that a failed item holds back") { nameArgument, WorkPrefixOption.Create() },
            async (cluster, parsed, format, cancellationToken) =>
        {
            OperatorRequest request = new(JobAndQueueAdminHandler.QueueStatusOperation)
            {
                Name = parsed.GetValue(nameArgument), WorkPrefix = WorkPrefixOption.ValueIn(parsed),
            };
            QueueSummary queue = (await cluster.RunJobOrQueueOperationAsync(request, cancellationToken).ConfigureAwait(false)).Queues!.Queues[0];
            if (format == "json" || queue.BlockedGroupCount == 0)
            {
                JsonArray groups = new([.. queue.BlockedGroups.Select(ToTableRow)]);
                output.WriteJsonOrLines(format, new JsonObject { ["count"] = queue.BlockedGroupCount, ["groups"] = groups }, "No group is blocked.");
                return;
            }
            output.WriteTable([.. queue.BlockedGroups.Select(ToTableRow)], BlockedGroupColumns);
            if (queue.BlockedGroupCount > queue.BlockedGroups.Count)
                output.WriteEscapedLine($"{queue.BlockedGroupCount} groups are blocked. `queues delayed` and `queues dead` list all their items.");
        });
    }

    private static Command CreateListItemsCommand(CommandOutputWriter output, ClusterConnectionOptions options, string itemState, string description)
    {
        Argument<string> nameArgument = new("name") { Description = "the queue's name" };
        (Option<int> limitOption, Option<string?> afterOption) = CreatePageOptions();
        return options.AddOptionsAndAction(
            new Command(itemState, description) { nameArgument, limitOption, afterOption, WorkPrefixOption.Create() },
            async (cluster, parsed, format, cancellationToken) =>
        {
            OperatorRequest request = new(JobAndQueueAdminHandler.ListQueueItemsOperation)
            {
                Name = parsed.GetValue(nameArgument), State = itemState, Limit = parsed.GetValue(limitOption), After = parsed.GetValue(afterOption),
                WorkPrefix = WorkPrefixOption.ValueIn(parsed),
            };
            QueueItemListing page = (await cluster.RunJobOrQueueOperationAsync(request, cancellationToken).ConfigureAwait(false)).Items!;
            if (format == "json")
                output.WriteJsonOrLines(format, ToJson(page));
            else if (page is { Items.Count: 0, Next: null })
                output.WriteEscapedLine($"No {itemState} items.");
            else
                WritePage(output, page, ItemColumns);
        });
    }

    private static Command CreateGroupCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Argument<string> nameArgument, Argument<string> groupArgument) = (new("name") { Description = "the queue's name" }, GroupArgument());
        (Option<int> limitOption, Option<string?> afterOption) = CreatePageOptions();
        return options.AddOptionsAndAction(
            new Command("group", "show a group and its items") { nameArgument, groupArgument, limitOption, afterOption, WorkPrefixOption.Create() },
            async (cluster, parsed, format, cancellationToken) =>
        {
            OperatorRequest request = new(JobAndQueueAdminHandler.ListGroupItemsOperation)
            {
                Name = parsed.GetValue(nameArgument), Group = parsed.GetValue(groupArgument), Limit = parsed.GetValue(limitOption),
                After = parsed.GetValue(afterOption), WorkPrefix = WorkPrefixOption.ValueIn(parsed),
            };
            QueueGroupListing group = (await cluster.RunJobOrQueueOperationAsync(request, cancellationToken).ConfigureAwait(false)).Group!;
            JsonObject json = ToJson(group.Page);
            (json["state"], json["depth"], json["skipped"], json["first"]) = (group.State, group.Depth, group.SkippedItems, group.FirstItemId);
            output.WriteJsonOrLines(
                format, json, $"The group is {group.State}. Depth: {group.Depth}. Dead letters that it has skipped: {group.SkippedItems}.");
            if (format != "json")
                WritePage(output, group.Page, GroupItemColumns);
        });
    }

    private static Command CreateGetCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<string> nameArgument = new("name") { Description = "the queue's name" };
        Argument<string> idArgument = new("id") { Description = "the item's ID" };
        Option<string?> fileOption = KeyCommands.FileOption();
        return options.AddOptionsAndAction(
            new Command("get", "read an item's whole value") { nameArgument, idArgument, fileOption, WorkPrefixOption.Create() },
            async (cluster, parsed, format, cancellationToken) =>
        {
            (string name, string id, KeyValue? item) = (parsed.GetValue(nameArgument)!, parsed.GetValue(idArgument)!, null);
            if (name.Length > 0 && QueueItemIdCodec.IsValid(id))
            {
                KeyRange key = new QueueKeyLayout(name).ValuesOf(id).SingleKeyRange(id);
                await cluster.ReadRangeAsync(key, new RangeOptions(), pair => item = pair, cancellationToken).ConfigureAwait(false);
            }
            await KeyCommands.WriteValueAsync(
                output, item ?? throw new IOException($"The queue '{name}' has no item '{id}'. List the items again."), parsed.GetValue(fileOption),
                format, cancellationToken).ConfigureAwait(false);
        });
    }

    private static (Option<int> Limit, Option<string?> After) CreatePageOptions() => (
        new("--limit") { Description = "the most items to list, up to 1000", DefaultValueFactory = static _ => 50 },
        new("--after") { Description = "continue after the previous page" });

    private static void WritePage(CommandOutputWriter output, QueueItemListing page, string[] columns)
    {
        if (page.Items.Count > 0)
            output.WriteTable([.. page.Items.Select(ToTableRow)], columns);
        if (page.Next is not null)
            output.WriteEscapedLine($"For the next page, add --after {page.Next}");
    }

    private static JsonObject ToJson(QueueItemListing page) =>
        new() { ["items"] = new JsonArray([.. page.Items.Select(ToJson)]), ["next"] = page.Next };

    private static JsonObject ToTableRow(QueueSummary queue) => new()
    {
        ["name"] = queue.Name,
        ["status"] = queue.IsPaused ? "paused" : queue.IsUnconsumed ? "unconsumed" : queue.IsStalled ? "stalled" : "active",
        ["consumers"] = queue.Consumers,
        ["ready"] = queue.Ready,
        ["oldest"] = queue is { Ready: > 0, OldestSeconds: { } seconds } ? FindingFormatter.FormatDuration(TimeSpan.FromSeconds(seconds)) : null,
        ["running"] = queue.Running,
        ["hung"] = queue.Hung,
        ["delayed"] = queue.Delayed,
        ["failing"] = queue.Failing,
        ["dead"] = queue.DeadLetters,
        ["blocked"] = queue.BlockedGroupCount,
    };

    private static JsonObject ToTableRow(BlockedGroupSummary group) => new()
    {
        ["group"] = group.Group,
        ["item"] = group.ItemId,
        ["state"] = group.IsDeadLetter ? "dead" : "retrying",
        ["attempts"] = group.Attempts,
        ["backlog"] = group.Backlog,
        ["reason"] = group.Reason,
    };

    private static JsonObject ToTableRow(ListedItem item) => new()
    {
        ["id"] = item.Id,
        ["state"] = item.State,
        ["attempts"] = item.Attempts,
        ["since"] = $"{item.Since:u}",
        ["due"] = $"{item.DueTime:u}",
        ["replica"] = item.Replica,
        ["hung"] = item.IsHung ? "yes" : null,
        ["value"] =
            TerminalEscaper.Escape(item.Value.Span[..Utf8Truncation.TruncatedLength(item.Value.Span, ValuePreviewBytes)])
                + (item.ValueBytes > ValuePreviewBytes ? "..." : ""),
        ["reason"] = item.Reason,
    };

    private static JsonObject ToJson(ListedItem item)
    {
        JsonObject json = JsonSerializer.SerializeToNode(item, WorkJson.Default.ListedItem)!.AsObject();
        json.Remove("value");
        KeyTextConverter.AddTextOrBase64(json, "value", item.Value.Span);
        return json;
    }
}
