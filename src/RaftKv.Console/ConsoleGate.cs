using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.WebConsole.Answers;

namespace RaftKv.WebConsole;

/// <summary>Decides which requests are answered, and tells in one sentence why one was not.</summary>
internal sealed class ConsoleGate(WebConsoleOptions options, Secrets secrets)
{
    /// <summary>What programs send with a request that changes something; a page of another site cannot send it unasked.</summary>
    public const string Header = "X-RaftKv-Console";

    /// <summary>For requests that only read.</summary>
    public RequestDelegate Read(RequestDelegate answer) => context => AnswerAsync(context, answer, isWrite: false);

    /// <summary>For requests that change something.</summary>
    public RequestDelegate Write(RequestDelegate answer) => context => AnswerAsync(context, answer, isWrite: true);

    /// <summary>Whether the user may change something.</summary>
    public async Task<bool> MayWriteAsync(HttpContext context)
    {
        if (options.WritePolicy is not { } policy)
            return options.AllowsWrites;
        IAuthorizationService authorization = context.RequestServices.GetRequiredService<IAuthorizationService>();
        return (await authorization.AuthorizeAsync(context.User, context, policy).ConfigureAwait(false)).Succeeded;
    }

    /// <summary>The keys that the user may neither see nor change.</summary>
    public async ValueTask<ConfidentialKeys> HiddenFromAsync(HttpContext context)
    {
        bool isKnown = options.WritePolicy is not null || EndpointAccess.IsAuthorized(context);
        return options.ShowsConfidentialKeys || (isKnown && await MayWriteAsync(context).ConfigureAwait(false))
            ? ConfidentialKeys.None
            : secrets.Keys;
    }

    /// <summary>Refuses a request about a key that is hidden from its user.</summary>
    public async ValueTask RequireAccessAsync(HttpContext context, ReadOnlyMemory<byte> key)
    {
        if ((await HiddenFromAsync(context).ConfigureAwait(false)).Contains(key))
            throw Confidential("This key is confidential.");
    }

    /// <summary>Refuses a backup that would have keys that are hidden from its user.</summary>
    public async ValueTask RequireAccessToBackupAsync(HttpContext context)
    {
        if (!(await HiddenFromAsync(context).ConfigureAwait(false)).IsEmpty
            && await secrets.AreInBackupAsync(context.RequestAborted).ConfigureAwait(false))
            throw Confidential("A backup would contain confidential keys.");
    }

    /// <summary>Reads the body of a request.</summary>
    public static async Task<T> ReadBodyAsync<T>(HttpContext context, JsonTypeInfo<T> type)
        where T : class =>
        await JsonSerializer.DeserializeAsync(context.Request.Body, type, context.RequestAborted).ConfigureAwait(false)
            ?? throw new JsonException("The request has no content.");

    /// <summary>Answers with an object.</summary>
    public static Task SendAsync<T>(HttpContext context, T answer, JsonTypeInfo<T> type, int status = StatusCodes.Status200OK)
    {
        context.Response.StatusCode = status;
        return context.Response.WriteAsJsonAsync(answer, type, cancellationToken: context.RequestAborted);
    }

    /// <summary>Answers with a reason why not.</summary>
    public static Task RefuseAsync(HttpContext context, int status, string reason, bool mayHaveHappened = false) =>
        SendAsync(context, new ErrorAnswer { Error = reason, MayHaveHappened = mayHaveHappened }, ConsoleJson.Default.ErrorAnswer, status);

    private async Task AnswerAsync(HttpContext context, RequestDelegate answer, bool isWrite)
    {
        context.Response.Headers.CacheControl = "no-store";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        if (!IsFromHere(context.Request, isWrite))
        {
            await RefuseAsync(
                context, StatusCodes.Status403Forbidden,
                $"The console accepts requests only from its own page. Scripts must send the header {Header}, with any value. Behind a proxy, "
                + "call UseForwardedHeaders so that the application sees the browser's address.").ConfigureAwait(false);
            return;
        }
        if (isWrite && !await MayWriteAsync(context).ConfigureAwait(false))
        {
            await RefuseAsync(
                context, StatusCodes.Status403Forbidden,
                options.WritePolicy is { } policy
                    ? $"Only users who satisfy the policy '{policy}' can make changes."
                    : "This console is read-only. To allow changes, set WritePolicy or AllowsWrites.").ConfigureAwait(false);
            return;
        }
        try
        {
            await answer(context).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (context.RequestAborted.IsCancellationRequested)
        {
            // Nobody is there to be answered.
        }
        catch (Exception failed) when (!context.Response.HasStarted && StatusOf(failed) is not 0)
        {
            bool mayHaveHappened = isWrite && failed is RaftKvException { Outcome: WriteOutcome.Unknown };
            await RefuseAsync(context, StatusOf(failed), failed.Message, mayHaveHappened).ConfigureAwait(false);
        }
    }

    private static BadHttpRequestException Confidential(string what) => new(
        $"{what} Access requires the console's WritePolicy, an authorized user on a console with AllowsWrites, or the option "
        + "ShowsConfidentialKeys.",
        StatusCodes.Status403Forbidden);

    // Browsers say where a request comes from: newer ones always, all of them when it changes something.
    private static bool IsFromHere(HttpRequest request, bool isWrite)
    {
        string? site = request.Headers["Sec-Fetch-Site"];
        if (site == "same-origin")
            return true;
        string? origin = request.Headers.Origin;
        if (origin is not null)
            return site is null && Uri.TryCreate(origin, UriKind.Absolute, out Uri? from) && from.Authority == request.Host.Value;
        return site is null or "none" && (!isWrite || request.Headers.ContainsKey(Header));
    }

    private static int StatusOf(Exception failed) => failed switch
    {
        InvalidRequestException or JsonException or FormatException or FutureRevisionException => StatusCodes.Status400BadRequest,
        BadHttpRequestException bad => bad.StatusCode,
        CompactedException => StatusCodes.Status410Gone,
        RaftKvException { Error: RaftKvError.MembershipRefused or RaftKvError.InvalidTarget or RaftKvError.NotLeader } =>
            StatusCodes.Status409Conflict,
        RaftKvException or ObjectDisposedException => StatusCodes.Status503ServiceUnavailable,
        _ => 0,
    };
}
