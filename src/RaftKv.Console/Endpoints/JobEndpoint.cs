using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Work;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Scheduled jobs, including those of clients. They are read from this member's copy, so the page works without a leader.</summary>
internal sealed class JobEndpoint(JobOperations jobs, ConsoleGate gate)
{
    public void Map(RouteGroupBuilder console) => console.MapGet("api/jobs", gate.Read(SendAsync));

    private async Task SendAsync(HttpContext context)
    {
        ConfidentialKeys hidden = await gate.GetHiddenKeysAsync(context).ConfigureAwait(false);
        JobList list = await jobs.ListAsync(pair => !hidden.Contains(pair.Key), context.RequestAborted).ConfigureAwait(false);
        await ConsoleGate.SendAsync(context, list, WorkJson.Default.JobList).ConfigureAwait(false);
    }
}
