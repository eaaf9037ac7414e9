using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Coordination;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Work;
using RaftKv.Operations;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Shows queues and their items, and requeues or deletes a dead letter.</summary>
internal sealed class QueueEndpoints(KeyValueStore store, JobAndQueueAdminHandler adminHandler, ConsoleRequestGuard guard)
{
    private const int ListedQueuesMax = 100;
    private const int ListedDeadLettersMax = 50;
    private const int ItemsPerPage = 20;
    private const int ValuePreviewBytes = 200;

    public void Map(RouteGroupBuilder console)
    {
        console.MapGet("api/queues", guard.WrapReadHandler(ListAsync));
        console.MapGet("api/queue", guard.WrapReadHandler(SendQueueDetailsAsync));
        console.MapGet("api/queue/items", guard.WrapReadHandler(ListItemsAsync));
        console.MapGet("api/queue/group", guard.WrapReadHandler(SendGroupAsync));
        console.MapGet("api/queue/value", guard.WrapReadHandler(SendValueAsync));
        console.MapPost(
            "api/queue/requeue", guard.WrapWriteHandler(context => ChangeDeadLetterAsync(context, store.Queues.RequeueDeadLetterAsync, "requeued")));
        console.MapPost(
            "api/queue/delete", guard.WrapWriteHandler(context => ChangeDeadLetterAsync(context, store.Queues.DeleteDeadLetterAsync, "deleted")));
    }

    private static QueueItemDto ToItemDto(ListedItem item) => new(
        item.Id, BytesPreviewDto.OfValue(item.Value.Span, ValuePreviewBytes) with { Length = item.ValueBytes }, item.Attempts, item.Reason,
        item.Replica, item.Since, item.DueTime, item.IsHung, item.State);

    private async Task ListAsync(HttpContext context)
    {
        ConfidentialKeyRanges hiddenKeys = await guard.GetHiddenKeysAsync(context).ConfigureAwait(false);
        QueueList list = await adminHandler.ListQueuesAsync(
            ListedQueuesMax, name => JobAndQueueAccessPolicy.IsVisible(CheckNames.Queue, name, guard.WorkPrefix, hiddenKeys),
            context.RequestAborted).ConfigureAwait(false);
        await ConsoleRequestGuard.SendJsonAsync(context, list, WorkJson.Default.QueueList).ConfigureAwait(false);
    }

    private async Task SendQueueDetailsAsync(HttpContext context)
    {
        string name = await RequireAccessAsync(context, context.Request.Query["name"]).ConfigureAwait(false);
        OperatorRequest request = new(JobAndQueueAdminHandler.ListQueueItemsOperation) { Name = name, State = "dead", Limit = ListedDeadLettersMax };
        QueueItemListing deadLetters = await adminHandler.ListItemsAsync(request, context.RequestAborted).ConfigureAwait(false);
        QueueSummary queue = await adminHandler.RequireKnownQueueAsync(name, context.RequestAborted).ConfigureAwait(false);
        QueueResponse response = new(queue) { Letters = [.. deadLetters.Items.Select(ToItemDto)] };
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.QueueResponse).ConfigureAwait(false);
    }

    private async Task ListItemsAsync(HttpContext context)
    {
        IQueryCollection query = context.Request.Query;
        string name = await RequireAccessAsync(context, query["name"]).ConfigureAwait(false);
        OperatorRequest request = new(JobAndQueueAdminHandler.ListQueueItemsOperation)
        {
            Name = name,
            State = query["state"],
            After = query["after"],
            Limit = ItemsPerPage,
        };
        QueueItemListing page = await adminHandler.ListItemsAsync(request, context.RequestAborted).ConfigureAwait(false);
        QueueItemsResponse response = new([.. page.Items.Select(ToItemDto)], page.Next);
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.QueueItemsResponse).ConfigureAwait(false);
    }

    private async Task SendGroupAsync(HttpContext context)
    {
        IQueryCollection query = context.Request.Query;
        string name = await RequireAccessAsync(context, query["name"]).ConfigureAwait(false);
        OperatorRequest request = new(JobAndQueueAdminHandler.ListGroupItemsOperation)
        {
            Name = name, Group = query["group"], After = query["after"], Limit = ItemsPerPage,
        };
        QueueGroupListing group = await adminHandler.ReadGroupAsync(request, context.RequestAborted).ConfigureAwait(false);
        QueueGroupResponse response = new(
            group.State, group.Depth, group.SkippedItems, group.FirstItemId, [.. group.Page.Items.Select(ToItemDto)], group.Page.Next);
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.QueueGroupResponse).ConfigureAwait(false);
    }

    private async Task SendValueAsync(HttpContext context)
    {
        string name = await RequireAccessAsync(context, context.Request.Query["name"]).ConfigureAwait(false);
        string id = context.Request.Query["id"].ToString();
        KeyValue? item = QueueItemIdCodec.IsValid(id)
            ? await store.GetAsync(new QueueKeyLayout(name).ValuesOf(id).Key(id), null, context.RequestAborted).ConfigureAwait(false)
            : null;
        if (item is null)
            throw new BadHttpRequestException($"The queue '{name}' has no such item. It may be completed.", StatusCodes.Status404NotFound);
        BytesPreviewDto value = BytesPreviewDto.OfValue(item.Value.Span, int.MaxValue);
        await ConsoleRequestGuard.SendJsonAsync(
            context, value.Text is null ? value with { Hex = Convert.ToHexStringLower(item.Value.Span), IsCut = false } : value,
            ConsoleJsonContext.Default.BytesPreviewDto).ConfigureAwait(false);
    }

    private async Task ChangeDeadLetterAsync(
        HttpContext context, Func<string, string, CancellationToken, ValueTask<bool>> applyAction, string pastTenseVerb)
    {
        DeadLetterParameters parameters = await ConsoleRequestGuard.ReadBodyAsync(
            context, ConsoleJsonContext.Default.DeadLetterParameters).ConfigureAwait(false);
        string name = await RequireAccessAsync(context, parameters.Queue).ConfigureAwait(false);
        if (!await applyAction(name, parameters.Id ?? "", context.RequestAborted).ConfigureAwait(false))
            throw new BadHttpRequestException($"The queue '{name}' has no such dead letter. Reload the list.", StatusCodes.Status404NotFound);
        await ConsoleRequestGuard.SendJsonAsync(
            context, new SuccessResponse($"The dead letter was {pastTenseVerb}."), ConsoleJsonContext.Default.SuccessResponse).ConfigureAwait(false);
    }

    private Task<string> RequireAccessAsync(HttpContext context, string? name) =>
        JobAndQueueAccessPolicy.RequireAccessAsync(guard, context, CheckNames.Queue, name);
}
