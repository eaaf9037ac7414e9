using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.Settings;

/// <summary>An <see cref="AsyncValidatingOptionsFactory{TOptions}"/>, for callers that know the type of the options only at run time.</summary>
internal interface IAsyncValidatingOptionsFactory
{
    /// <summary>Whether a validator has really waited, or has thrown. That of DataAnnotations is usually asynchronous only by type.</summary>
    bool HasWaited { get; }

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
            validators.Select(validator => validator is IAsyncValidateOptions<TOptions> inner ? new WaitingValidator(this, inner) : validator));
    }

    public bool HasAsyncValidators { get; }

    public bool HasWaited { get; private set; }

    /// <exception cref="TimeoutException">An asynchronous validator took too long.</exception>
    public TOptions Create(string name) => _factory.Create(name);

    object IAsyncValidatingOptionsFactory.Create(string name) => Create(name);

    private sealed class WaitingValidator(AsyncValidatingOptionsFactory<TOptions> owner, IAsyncValidateOptions<TOptions> validator)
        : IValidateOptions<TOptions>
    {
        private static readonly TimeSpan ValidationTimeMax = TimeSpan.FromSeconds(10);

        public ValidateOptionsResult Validate(string? name, TOptions options)
        {
            using CancellationTokenSource timeout = new(ValidationTimeMax, TimeProvider.System);
            CancellationToken token = timeout.Token;
            try
            {
                // The validator must not resume on a context that this thread blocks.
                bool hasContext = SynchronizationContext.Current is not null || TaskScheduler.Current != TaskScheduler.Default;
                return (hasContext ? Task.Run(StartAsync, token) : StartAsync()).WaitAsync(token).GetAwaiter().GetResult();
            }
            catch (OperationCanceledException canceled) when (token.IsCancellationRequested)
            {
                throw new TimeoutException(
                    $"An asynchronous validator of {typeof(TOptions).Name} took longer than {ValidationTimeMax.TotalSeconds} seconds.", canceled);
            }

            Task<ValidateOptionsResult> StartAsync()
            {
                Task<ValidateOptionsResult> validation = validator.ValidateAsync(name, options, token);
                owner.HasWaited |= !validation.IsCompletedSuccessfully;
                return validation;
            }
        }
    }
}
