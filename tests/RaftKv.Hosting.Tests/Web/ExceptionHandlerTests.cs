using System.Net;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using RaftKv.Client;
using RaftKv.Hosting.Http;

namespace RaftKv.Hosting.Tests.Web;

/// <summary>Source: docs/using/web-services.md, "Return the right status code".</summary>
public sealed class ExceptionHandlerTests
{
    private const string Secret = "secret/key at 10.1.2.3";

    private static readonly (Exception Thrown, int Status, string Outcome)[] Cases =
    [
        (Failure(RaftKvError.NoLeader), 503, "NotApplied"),
        (Failure(RaftKvError.Busy), 503, "NotApplied"),
        (Failure(RaftKvError.Stopped), 503, "NotApplied"),
        (Failure(RaftKvError.LeaseNotFound), 503, "NotApplied"),
        (Failure(RaftKvError.Timeout, WriteOutcome.Unknown), 504, "Unknown"),
        (Failure(RaftKvError.AnswerTooLarge, WriteOutcome.Applied), 500, "Applied"),
        (Failure(RaftKvError.AccessDenied), 500, "NotApplied"),
        (Failure(RaftKvError.NoSpace), 507, "NotApplied"),
        (Failure(RaftKvError.NoSpace, WriteOutcome.Unknown), 507, "Unknown"),
        (Failure(RaftKvError.TooLarge), 413, "NotApplied"),
        (Failure(RaftKvError.KeyNotFound), 409, "NotApplied"),
        (new InvalidRequestException(RequestError.KeyTooLong, Secret), 400, "NotApplied"),
        (new InvalidRequestException(RequestError.RequestTooLarge, Secret), 413, "NotApplied"),
        (CompactedException.ForDroppedValue(1, 2, Secret), 410, "NotApplied"),
        (new FutureRevisionException(2, 1), 400, "NotApplied"),
    ];

    [Theory]
    [InlineData("Production", false)]
    [InlineData("Production", true)]
    [InlineData("Development", false)]
    public async Task One_line_gives_each_failure_its_status_and_reveals_nothing(string environment, bool usesMiddleware)
    {
        await using WebReplica replica = await WebReplica.StartAsync(
            static builder => builder.Services.AddRaftKvExceptionHandler(),
            app =>
            {
                if (usesMiddleware)
                    app.UseExceptionHandler();
                app.MapGet("/{number:int}", static (int number, HttpContext http) =>
                {
                    http.Response.Headers.ETag = "\"7\"";
                    throw number < Cases.Length ? Cases[number].Thrown : new FormatException();
                });
            },
            environment);

        foreach ((int number, (_, int status, string outcome)) in Cases.Index())
        {
            using HttpResponseMessage response = await replica.Client.GetAsync($"/{number}");
            string body = await response.Content.ReadAsStringAsync();
            Assert.Equal((status, outcome), ((int)response.StatusCode, (string?)JsonNode.Parse(body)!["outcome"]));
            Assert.Equal("application/problem+json", response.Content.Headers.ContentType?.MediaType);
            Assert.Equal(status == 503, response.Headers.RetryAfter is not null);
            Assert.Null(response.Headers.ETag);
            Assert.DoesNotMatch(@"secret|10\.1\.2\.3", body);
        }
        using HttpResponseMessage other = await replica.Client.GetAsync($"/{Cases.Length}");
        Assert.Equal(HttpStatusCode.InternalServerError, other.StatusCode);
        Assert.DoesNotContain("\"outcome\"", await other.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public void No_write_that_may_have_been_applied_is_offered_a_retry() => Assert.All(
        from error in Enum.GetValues<RaftKvError>()
        from outcome in (WriteOutcome[])[WriteOutcome.Unknown, WriteOutcome.Applied]
        select StoreProblem.Of(Failure(error, outcome))!.Status,
        static status => Assert.Contains(status, (int[])[500, 504, 507]));

    [Long]
    [Fact]
    public async Task The_failures_of_a_client_get_their_statuses_without_its_addresses()
    {
        await using TestServer server = await TestServer.StartProcessAsync([]);
        await using WebReplica replica = await WebReplica.StartAsync(
            builder => builder.Services.AddRaftKvExceptionHandler()
                .AddRaftKvClient(options => (options.EndPoints, options.RequestTimeout) = (server.Url, TimeSpan.FromSeconds(3))),
            static app =>
            {
                app.MapGet("/put", static async (int key, int value, IKeyValueStore store) =>
                    (await store.PutAsync(new string('k', key), new string('v', value))).Revision);
                app.MapGet("/get", static async (IKeyValueStore store) => (await store.GetAsync("k"))?.ValueText);
            });

        Assert.Equal(HttpStatusCode.BadRequest, await StatusOfAsync("/put?key=100000&value=1"));
        Assert.Equal(HttpStatusCode.RequestEntityTooLarge, await StatusOfAsync("/put?key=1&value=1800000"));
        await server.KillAsync();
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await StatusOfAsync("/get"));

        async Task<HttpStatusCode> StatusOfAsync(string path)
        {
            using HttpResponseMessage response = await replica.Client.GetAsync(path);
            Assert.DoesNotMatch(@"127\.0\.0\.1|kkkk", await response.Content.ReadAsStringAsync());
            return response.StatusCode;
        }
    }

    private static RaftKvException Failure(RaftKvError error, WriteOutcome outcome = WriteOutcome.NotApplied) =>
        new(Secret, outcome) { Error = error };
}
