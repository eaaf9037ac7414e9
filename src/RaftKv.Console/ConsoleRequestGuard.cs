using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole;

/// <summary>Authorizes the console's requests, audits them, and turns failures into error responses.</summary>
internal sealed class ConsoleRequestGuard(WebConsoleOptions options, HiddenKeyPolicy hiddenKeyPolicy, ConsoleAuditRecorder auditRecorder)
{
    /// <summary>
    /// The header that scripts must send with a change. It prevents cross-site request forgery, because other sites' pages cannot set it.
    /// </summary>
    public const string CsrfHeaderName = "X-RaftKv-Console";

    /// <summary>Where the application keeps its jobs and the names of its queues.</summary>
    public required WorkPrefix WorkPrefix { get; init; }

    /// <summary>Wraps the handler of a listing or a status. It is audited only if it is denied.</summary>
    public RequestDelegate WrapReadHandler(RequestDelegate handler) =>
        context => ServeAsync(context, handler, isWrite: false, isAlwaysAudited: false);

    /// <summary>Wraps the handler of a read that shows the content of one key or object. It is always audited.</summary>
    public RequestDelegate WrapAuditedReadHandler(RequestDelegate handler) =>
        context => ServeAsync(context, handler, isWrite: false, isAlwaysAudited: true);

    /// <summary>Wraps the handler of a change. It is always audited.</summary>
    public RequestDelegate WrapWriteHandler(RequestDelegate handler) => context => ServeAsync(context, handler, isWrite: true, isAlwaysAudited: true);

    /// <summary>Audits a stream now, before it sends any value.</summary>
    public void AuditStreamStart(HttpContext context) => auditRecorder.RecordRequest(context, failure: null);

    /// <summary>Wraps the handler of any endpoint, so that it runs only for requests that the policy admits.</summary>
    public RequestDelegate WrapWithAdmission(RequestDelegate handler, ConsoleAdmissionPolicy policy) => async context =>
    {
        if (policy.FindRefusal(context) is not { } refusal)
        {
            await handler(context).ConfigureAwait(false);
            return;
        }
        await SendErrorAsync(context, StatusCodes.Status403Forbidden, refusal).ConfigureAwait(false);
        auditRecorder.RecordRequest(context, failure: null);
    };

    /// <summary>Whether the user may make changes.</summary>
    public async Task<bool> MayWriteAsync(HttpContext context) => options.WritePolicy is { } policyName
        ? (bool)(context.Items[this] ??= await SatisfiesPolicyAsync(context, policyName).ConfigureAwait(false))
        : options.AllowsWrites;

    /// <inheritdoc cref="HiddenKeyPolicy.SecretNameRanges"/>
    public bool HasSecretName(ReadOnlyMemory<byte> key) => hiddenKeyPolicy.SecretNameRanges.Contains(key);

    /// <summary>The keys that the user may neither see nor change.</summary>
    public async ValueTask<ConfidentialKeyRanges> GetHiddenKeysAsync(HttpContext context)
    {
        bool isAuthorized = options.WritePolicy is not null || EndpointAuthorizationInspector.IsAuthorized(context);
        return options.ShowsConfidentialKeys || (isAuthorized && await MayWriteAsync(context).ConfigureAwait(false))
            ? ConfidentialKeyRanges.None
            : hiddenKeyPolicy.HiddenRanges;
    }

    /// <summary>Refuses a request about a key that is hidden from its user.</summary>
    public async ValueTask RequireAccessToKeyAsync(HttpContext context, ReadOnlyMemory<byte> key)
    {
        if ((await GetHiddenKeysAsync(context).ConfigureAwait(false)).Contains(key))
            throw ConfidentialKeyError("This key is confidential.");
    }

    /// <summary>Refuses a backup that would contain keys that are hidden from the user.</summary>
    public async ValueTask RequireAccessToBackupAsync(HttpContext context)
    {
        if (!(await GetHiddenKeysAsync(context).ConfigureAwait(false)).IsEmpty
            && await hiddenKeyPolicy.BackupMayContainHiddenKeysAsync(context.RequestAborted).ConfigureAwait(false))
            throw ConfidentialKeyError("The backup was refused, because it would contain confidential keys.");
    }

    /// <summary>Reads the body of a request.</summary>
    public static async Task<T> ReadBodyAsync<T>(HttpContext context, JsonTypeInfo<T> typeInfo)
        where T : class
    {
        T body = await JsonSerializer.DeserializeAsync(context.Request.Body, typeInfo, context.RequestAborted).ConfigureAwait(false)
            ?? throw new JsonException("The request has no content.");
        ConsoleAuditRecorder.SaveBody(context, JsonSerializer.SerializeToElement(body, typeInfo));
        return body;
    }

    /// <summary>Sends a JSON response.</summary>
    public static Task SendJsonAsync<T>(HttpContext context, T response, JsonTypeInfo<T> typeInfo, int status = StatusCodes.Status200OK)
    {
        context.Response.StatusCode = status;
        return context.Response.WriteAsJsonAsync(response, typeInfo, cancellationToken: context.RequestAborted);
    }

    /// <summary>Sends an error response.</summary>
    public static Task SendErrorAsync(HttpContext context, int status, string reason, bool mayHaveBeenApplied = false) =>
        SendJsonAsync(
            context, new ErrorResponse { Error = reason, MayHaveHappened = mayHaveBeenApplied }, ConsoleJsonContext.Default.ErrorResponse, status);

    private async Task ServeAsync(HttpContext context, RequestDelegate handler, bool isWrite, bool isAlwaysAudited)
    {
        context.Response.Headers.CacheControl = "no-store";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        Exception? failure = null;
        try
        {
            if (await FindDenialReasonAsync(context, isWrite).ConfigureAwait(false) is { } refusal)
            {
                await ConsoleAuditRecorder.SaveRefusedBodyAsync(context).ConfigureAwait(false);
                throw new BadHttpRequestException(refusal, StatusCodes.Status403Forbidden);
            }
            await handler(context).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            failure = error;
            if (error is OperationCanceledException && context.RequestAborted.IsCancellationRequested)
                return;
            if (context.Response.HasStarted || HttpStatusCodeFor(error) is 0)
                throw;
            bool mayHaveBeenApplied = isWrite && error is RaftKvException { Outcome: WriteOutcome.Unknown };
            await SendErrorAsync(context, HttpStatusCodeFor(error), error.Message, mayHaveBeenApplied).ConfigureAwait(false);
        }
        finally
        {
            if (isAlwaysAudited || context.Response.StatusCode == StatusCodes.Status403Forbidden)
                auditRecorder.RecordRequest(context, failure);
        }
    }

    private async Task<string?> FindDenialReasonAsync(HttpContext context, bool isWrite)
    {
        if (!IsSameOrigin(context.Request, isWrite))
        {
            return $"The console accepts requests only from its own page. Scripts must send the header {CsrfHeaderName}, with any value. Behind a "
                + "proxy, call UseForwardedHeaders so that the application sees the browser's address.";
        }
        // Reads evaluate the policy here too, so that the request has the same user from now on.
        return await MayWriteAsync(context).ConfigureAwait(false) || !isWrite ? null
            : options.WritePolicy is { } policy ? $"Only users who satisfy the policy '{policy}' can make changes."
            : "This console is read-only. To allow changes, set WritePolicy or AllowsWrites.";
    }

    private static async Task<bool> SatisfiesPolicyAsync(HttpContext context, string policyName)
    {
        IAuthorizationPolicyProvider policies = context.RequestServices.GetRequiredService<IAuthorizationPolicyProvider>();
        AuthorizationPolicy policy = await policies.GetPolicyAsync(policyName).ConfigureAwait(false)
            ?? throw new InvalidOperationException($"The console's WritePolicy '{policyName}' does not exist. Add it in AddAuthorization.");
        return await EndpointAuthorizationInspector.SatisfiesAsync(context, policy).ConfigureAwait(false);
    }

    private static BadHttpRequestException ConfidentialKeyError(string message) => new(
        $"{message} Access requires the console's WritePolicy, an authorized user on a console with AllowsWrites, or the option "
        + "ShowsConfidentialKeys.",
        StatusCodes.Status403Forbidden);

    // The same-origin check. Newer browsers always send Sec-Fetch-Site, and all browsers send Origin with a POST.
    private static bool IsSameOrigin(HttpRequest request, bool isWrite)
    {
        string? fetchSite = request.Headers["Sec-Fetch-Site"];
        if (fetchSite == "same-origin")
            return true;
        if (request.Headers.Origin.Count > 0)
            return fetchSite is null && HostNameChecker.IsFromOwnOrigin(request);
        return fetchSite is null or "none" && (!isWrite || request.Headers.ContainsKey(CsrfHeaderName));
    }

    private static int HttpStatusCodeFor(Exception error) => error switch
    {
        InvalidRequestException or JsonException or FormatException or FutureRevisionException => StatusCodes.Status400BadRequest,
        BadHttpRequestException badRequest => badRequest.StatusCode,
        CompactedException => StatusCodes.Status410Gone,
        RaftKvException { Error: RaftKvError.MembershipRefused or RaftKvError.InvalidTarget or RaftKvError.NotLeader } =>
            StatusCodes.Status409Conflict,
        RaftKvException or ObjectDisposedException => StatusCodes.Status503ServiceUnavailable,
        _ => 0,
    };
}
