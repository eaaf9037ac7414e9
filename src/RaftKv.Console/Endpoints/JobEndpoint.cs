using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Work;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Scheduled jobs, including those of clients. They are read from this member's copy, so the page works without a leader.</summary>
internal sealed class JobEndpoint(JobAdministrator jobAdministrator, ConsoleRequestGuard guard)
{
    public void Map(RouteGroupBuilder console) => console.MapGet("api/jobs", guard.WrapReadHandler(ListAsync));

    private async Task ListAsync(HttpContext context)
    {
        ConfidentialKeyRanges hiddenKeys = await guard.GetHiddenKeysAsync(context).ConfigureAwait(false);
        JobList list = await jobAdministrator.ListAsync(pair => !hiddenKeys.Contains(pair.Key), context.RequestAborted).ConfigureAwait(false);
        await ConsoleRequestGuard.SendJsonAsync(context, list, WorkJson.Default.JobList).ConfigureAwait(false);
    }
}
