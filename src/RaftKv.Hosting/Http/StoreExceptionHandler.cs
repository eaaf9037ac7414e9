using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace RaftKv.Hosting.Http;

/// <summary>Responds to the store's exceptions with problem details.</summary>
/// <remarks>
/// ASP.NET Core calls an <see cref="IExceptionHandler"/> only from <c>UseExceptionHandler</c>. Without that call, the developer exception page
/// catches the exception in Development, and nothing does elsewhere. The other two interfaces cover these cases.
/// </remarks>
internal sealed class StoreExceptionHandler(IServiceProvider services) : IExceptionHandler, IDeveloperPageExceptionFilter, IStartupFilter
{
    private const string RetryAfterSeconds = "1";

    private readonly ILogger _logger = new GuardedLogger<KeyValueStore>(services);

    public async ValueTask<bool> TryHandleAsync(HttpContext httpContext, Exception exception, CancellationToken cancellationToken)
    {
        if (httpContext.Response.HasStarted || StoreProblem.Of(exception) is not { } problem)
            return false;
        LogLevel level = problem.Status switch
        {
            < StatusCodes.Status500InternalServerError => LogLevel.Debug,
            StatusCodes.Status500InternalServerError => LogLevel.Error,
            _ => LogLevel.Warning,
        };
        HttpLog.RequestFailed(_logger, level, problem.Status, exception);
        httpContext.Response.Clear();
        httpContext.Response.Headers.CacheControl = "no-store";
        if (problem.Status == StatusCodes.Status503ServiceUnavailable)
            httpContext.Response.Headers.RetryAfter = RetryAfterSeconds;
        Dictionary<string, object?> extensions = new() { ["error"] = problem.Error, ["outcome"] = problem.Outcome.ToString() };
        await TypedResults.Problem(problem.Detail, statusCode: problem.Status, extensions: extensions).ExecuteAsync(httpContext)
            .ConfigureAwait(false);
        return true;
    }

    public async Task HandleExceptionAsync(ErrorContext errorContext, Func<ErrorContext, Task> next)
    {
        if (!await TryHandleAsync(errorContext.HttpContext, errorContext.Exception, errorContext.HttpContext.RequestAborted).ConfigureAwait(false))
            await next(errorContext).ConfigureAwait(false);
    }

    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app => next(app.Use(CatchAsync));

    private async Task CatchAsync(HttpContext context, RequestDelegate next)
    {
        try
        {
            await next(context).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            if (!await TryHandleAsync(context, failure, context.RequestAborted).ConfigureAwait(false))
                throw;
        }
    }
}
