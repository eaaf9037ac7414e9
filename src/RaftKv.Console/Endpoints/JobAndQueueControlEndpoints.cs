using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Work;
using RaftKv.Operations;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Changes jobs, partitions, queues and items. Each route has the name under which the tool's request appears in the audit trail.</summary>
internal sealed class JobAndQueueControlEndpoints(JobAndQueueAdminHandler adminHandler, ConsoleRequestGuard guard)
{
    public void Map(RouteGroupBuilder console)
    {
        string[] operationsWithoutButton = [JobAndQueueAdminHandler.SkipJobOperation, JobAndQueueAdminHandler.RetryRunningOperation];
        foreach (string operation in JobAndQueueAdminHandler.WriteOperations.Except(operationsWithoutButton))
            console.MapPost($"api/{operation}", guard.WrapWriteHandler(context => RunControlOperationAsync(context, operation)));
    }

    private async Task RunControlOperationAsync(HttpContext context, string operation)
    {
        JobQueueActionRequest actionRequest = await ConsoleRequestGuard.ReadBodyAsync(
            context, ConsoleJsonContext.Default.JobQueueActionRequest).ConfigureAwait(false);
        string kind = operation.Split('-')[0] is (CheckNames.Job or CheckNames.Partitions) and var named ? named : CheckNames.Queue;
        string name = await JobAndQueueAccessPolicy.RequireAccessAsync(guard, context, kind, actionRequest.Name).ConfigureAwait(false);
        OperatorRequest request = new(operation)
        {
            Name = name, Id = actionRequest.Id, FencingToken = actionRequest.FencingToken, Group = actionRequest.Group,
        };
        WorkChange change = await adminHandler.RunControlCommandAsync(request, context.RequestAborted).ConfigureAwait(false);
        await ConsoleRequestGuard.SendJsonAsync(context, change, WorkJson.Default.WorkChange).ConfigureAwait(false);
    }
}
