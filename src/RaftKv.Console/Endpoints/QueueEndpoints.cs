using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Coordination;
using RaftKv.WebConsole.Answers;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Shows queues and their dead letters, and requeues or deletes a dead letter.</summary>
internal sealed class QueueEndpoints(KeyValueStore store, ConsoleGate gate)
{
    private const int QueuesMax = 100;
    private const int LettersMax = 50;
    private const int ValueBytesMax = 200;

    public void Map(RouteGroupBuilder console)
    {
        console.MapGet("api/queues", gate.Read(ListAsync));
        console.MapGet("api/queue", gate.Read(ShowAsync));
        console.MapPost("api/queue/requeue", gate.Write(context => ChangeAsync(context, store.Queues.RequeueDeadLetterAsync, "requeued")));
        console.MapPost("api/queue/delete", gate.Write(context => ChangeAsync(context, store.Queues.DeleteDeadLetterAsync, "deleted")));
    }

    private static bool IsHidden(string name, ConfidentialKeys hidden) => hidden.Overlaps(KeyRange.Prefix($"{name}/"));

    private async Task ListAsync(HttpContext context)
    {
        ConfidentialKeys hidden = await gate.HiddenFromAsync(context).ConfigureAwait(false);
        RangeOptions first = new() { Serializable = true, KeysOnly = true, Limit = QueuesMax };
        RangeResult found = await store.RangeAsync(KeyRange.Prefix(QueueKeys.NameRoot), first, context.RequestAborted).ConfigureAwait(false);
        QueueAnswer[] queues = await Task.WhenAll(found.Items
            .Where(pair => !hidden.Contains(pair.Key))
            .Select(static pair => pair.KeyText[QueueKeys.NameRoot.Length..])
            .Where(name => name.Length > 0 && !IsHidden(name, hidden))
            .Select(name => DescribeAsync(name, context.RequestAborted))).ConfigureAwait(false);
        await ConsoleGate.SendAsync(context, new QueuesAnswer(queues, found.More), ConsoleJson.Default.QueuesAnswer).ConfigureAwait(false);
    }

    private async Task ShowAsync(HttpContext context)
    {
        string name = await RequireAccessAsync(context, context.Request.Query["name"]).ConfigureAwait(false);
        List<DeadLetterAnswer> letters = [];
        await foreach (DeadLetter letter in store.Queues.ListDeadLettersAsync(name, context.RequestAborted).Take(LettersMax).ConfigureAwait(false))
            letters.Add(new DeadLetterAnswer(letter.Id, BytesAnswer.OfValue(letter.Value.Span, ValueBytesMax), letter.Attempts, letter.Reason));
        QueueAnswer queue = await DescribeAsync(name, context.RequestAborted).ConfigureAwait(false);
        await ConsoleGate.SendAsync(context, queue with { Letters = letters }, ConsoleJson.Default.QueueAnswer).ConfigureAwait(false);
    }

    private async Task ChangeAsync(HttpContext context, Func<string, string, CancellationToken, ValueTask<bool>> change, string done)
    {
        DeadLetterParameters order = await ConsoleGate.ReadBodyAsync(context, ConsoleJson.Default.DeadLetterParameters).ConfigureAwait(false);
        string name = await RequireAccessAsync(context, order.Queue).ConfigureAwait(false);
        if (!await change(name, order.Id ?? "", context.RequestAborted).ConfigureAwait(false))
            throw new BadHttpRequestException($"The queue '{name}' has no such dead letter. Reload the list.", StatusCodes.Status404NotFound);
        await ConsoleGate.SendAsync(context, new DoneAnswer($"The dead letter was {done}."), ConsoleJson.Default.DoneAnswer).ConfigureAwait(false);
    }

    private async Task<string> RequireAccessAsync(HttpContext context, string? name)
    {
        if (string.IsNullOrEmpty(name))
            throw new BadHttpRequestException("The request has no queue name.");
        return IsHidden(name, await gate.HiddenFromAsync(context).ConfigureAwait(false))
            ? throw new BadHttpRequestException($"The queue '{name}' has confidential keys.", StatusCodes.Status403Forbidden)
            : name;
    }

    private async Task<QueueAnswer> DescribeAsync(string name, CancellationToken cancellationToken)
    {
        QueueStatus status = await store.Queues.GetStatusAsync(name, cancellationToken).ConfigureAwait(false);
        return new QueueAnswer(name, status.Depth, status.Ready, status.OldestAge?.TotalSeconds, status.DeadLetters);
    }
}
