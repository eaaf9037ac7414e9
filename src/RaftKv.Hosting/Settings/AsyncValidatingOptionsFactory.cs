using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.Settings;

/// <summary>An <see cref="AsyncValidatingOptionsFactory{TOptions}"/>, for callers that know the type of the options only at run time.</summary>
internal interface IAsyncValidatingOptionsFactory
{
    bool HasAsyncValidators { get; }

    object Create(string name);
}

/// <summary>
/// Creates options as the application's factory does, but waits for asynchronous validators. .NET runs those only at startup. Whenever it creates
/// the options again, it calls their synchronous method, which usually just fails.
/// </summary>
internal sealed class AsyncValidatingOptionsFactory<
    [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)] TOptions>
    : IOptionsFactory<TOptions>, IAsyncValidatingOptionsFactory
    where TOptions : class
{
    private readonly IOptionsFactory<TOptions> _factory;

    public AsyncValidatingOptionsFactory(
        IOptionsFactory<TOptions> factory, IEnumerable<IValidateOptions<TOptions>> validators, IServiceProvider services)
    {
        // A custom factory decides for itself how it validates, also at startup.
        HasAsyncValidators = factory.GetType() == typeof(OptionsFactory<TOptions>) && validators.OfType<IAsyncValidateOptions<TOptions>>().Any();
        _factory = !HasAsyncValidators ? factory : new OptionsFactory<TOptions>(
            services.GetServices<IConfigureOptions<TOptions>>(), services.GetServices<IPostConfigureOptions<TOptions>>(),
            validators.Select(static validator => validator is IAsyncValidateOptions<TOptions> inner ? new WaitingValidator(inner) : validator));
    }

    public bool HasAsyncValidators { get; }

    /// <exception cref="TimeoutException">An asynchronous validator took too long.</exception>
    public TOptions Create(string name) => _factory.Create(name);

    object IAsyncValidatingOptionsFactory.Create(string name) => Create(name);

    private sealed class WaitingValidator(IAsyncValidateOptions<TOptions> validator) : IValidateOptions<TOptions>
    {
        private static readonly TimeSpan ValidationTimeMax = TimeSpan.FromSeconds(10);

        public ValidateOptionsResult Validate(string? name, TOptions options)
        {
            using CancellationTokenSource timeout = new(ValidationTimeMax, TimeProvider.System);
            CancellationToken token = timeout.Token;
            try
            {
                // On the thread pool, the validator cannot need this thread's synchronization context, and cannot block the timeout.
                return Task.Run(() => validator.ValidateAsync(name, options, token), token).WaitAsync(token).GetAwaiter().GetResult();
            }
            catch (OperationCanceledException canceled) when (token.IsCancellationRequested)
            {
                throw new TimeoutException(
                    $"An asynchronous validator of {typeof(TOptions).Name} took longer than {ValidationTimeMax.TotalSeconds} seconds.", canceled);
            }
        }
    }
}
