using System.Globalization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Operations;
using RaftKv.Raft;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>The operator actions: leadership transfer, member removal, compaction and backup.</summary>
internal sealed class OperatorEndpoints(KeyValueStore store, ConsoleRequestGuard guard, TimeProvider time)
{
    public void Map(RouteGroupBuilder console)
    {
        console.MapPost("api/transfer", guard.WrapWriteHandler(TransferLeadershipAsync));
        console.MapPost("api/remove", guard.WrapWriteHandler(RemoveMemberAsync));
        console.MapPost("api/compact", guard.WrapWriteHandler(CompactAsync));
        console.MapPost("api/backup", guard.WrapWriteHandler(BackUpAsync));
    }

    private async Task TransferLeadershipAsync(HttpContext context)
    {
        NodeId member = RequireExistingMember(
            await ConsoleRequestGuard.ReadBodyAsync(context, ConsoleJsonContext.Default.AdminActionRequest).ConfigureAwait(false));
        string name = store.Diagnostics.LabelOf(member);
        if (store.Status.Health?.Absent.Contains(member) == true)
            throw new BadHttpRequestException($"Member {name} is unreachable, so it cannot become the leader.", StatusCodes.Status409Conflict);
        await store.Operations.MoveLeaderAsync(member.Value, context.RequestAborted).ConfigureAwait(false);
        await SendSuccessAsync(context, $"Member {name} leads.").ConfigureAwait(false);
    }

    private async Task RemoveMemberAsync(HttpContext context)
    {
        AdminActionRequest actionRequest = await ConsoleRequestGuard.ReadBodyAsync(
            context, ConsoleJsonContext.Default.AdminActionRequest).ConfigureAwait(false);
        NodeId member = RequireExistingMember(actionRequest);
        string name = store.Diagnostics.LabelOf(member);
        MembershipOrder removeRequest = new() { Action = MembershipAction.Remove, Member = member.Value, Force = actionRequest.Force };
        try
        {
            await store.Operations.ChangeMembersAsync(removeRequest, context.RequestAborted).ConfigureAwait(false);
        }
        catch (RaftKvException error) when (error.Error == RaftKvError.UnhealthyCluster)
        {
            ErrorResponse response = new() { Error = error.Message, MayBeForced = true };
            await ConsoleRequestGuard.SendJsonAsync(
                context, response, ConsoleJsonContext.Default.ErrorResponse, StatusCodes.Status409Conflict).ConfigureAwait(false);
            return;
        }
        await SendSuccessAsync(context, $"Member {name} was removed.").ConfigureAwait(false);
    }

    private async Task CompactAsync(HttpContext context)
    {
        AdminActionRequest actionRequest = await ConsoleRequestGuard.ReadBodyAsync(
            context, ConsoleJsonContext.Default.AdminActionRequest).ConfigureAwait(false);
        await store.CompactAsync(actionRequest.Revision, context.RequestAborted).ConfigureAwait(false);
        await SendSuccessAsync(context, $"The history before revision {actionRequest.Revision} is discarded.").ConfigureAwait(false);
    }

    private async Task BackUpAsync(HttpContext context)
    {
        await guard.RequireAccessToBackupAsync(context).ConfigureAwait(false);
        string fileName = string.Create(CultureInfo.InvariantCulture, $"raftkv-{time.GetUtcNow():yyyyMMdd-HHmmss}.backup");
        context.Response.ContentType = "application/octet-stream";
        context.Response.Headers.ContentDisposition = $"attachment; filename={fileName}";
        try
        {
            await store.BackupAsync(context.Response.Body, cancellationToken: context.RequestAborted).ConfigureAwait(false);
        }
        catch (Exception) when (context.Response.HasStarted)
        {
            // Abort the connection, so that the download fails instead of leaving a truncated backup.
            context.Abort();
            throw;
        }
        catch
        {
            context.Response.Headers.ContentDisposition = default;
            throw;
        }
    }

    private NodeId RequireExistingMember(AdminActionRequest actionRequest)
    {
        NodeId member = new(actionRequest.Member);
        return store.Members.List().Any(known => known.NodeId == member)
            ? member
            : throw new BadHttpRequestException($"The cluster has no member {member}.");
    }

    private static Task SendSuccessAsync(HttpContext context, string text) =>
        ConsoleRequestGuard.SendJsonAsync(context, new SuccessResponse(text), ConsoleJsonContext.Default.SuccessResponse);
}
