using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.Setup;

/// <summary>Checks the options of all stores when the application starts.</summary>
internal sealed class RaftKvOptionsValidator(IHostEnvironment? environment = null) : IValidateOptions<RaftKvOptions>
{
    public ValidateOptionsResult Validate(string? name, RaftKvOptions options)
    {
        IReadOnlyList<string> errors = CreateConverter(options, environment).FindErrors();
        return errors.Count == 0 ? ValidateOptionsResult.Success : ValidateOptionsResult.Fail(errors);
    }

    public static StoreOptionsConverter CreateConverter(RaftKvOptions options, IHostEnvironment? environment) =>
        new(options, environment?.ContentRootPath ?? AppContext.BaseDirectory, Environment.MachineName);
}
